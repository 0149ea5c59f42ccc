package app

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap/zapcore"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

// otherFlag collects the values of a flag of etcd that is not among etcdFlags. etcdconf checks them,
// as it checks the flag's variable.
type otherFlag struct {
	values   []string
	boolean  bool
	obsolete bool
}

func (f *otherFlag) Set(value string) error {
	f.values = append(f.values, value)
	return nil
}

func (f *otherFlag) String() string { return strings.Join(f.values, ",") }

// IsBoolFlag tells the flag package that the next word is not this flag's value.
func (f *otherFlag) IsBoolFlag() bool { return f.boolean }

// urlsFlag collects the values of one of etcd's flags with URLs, of which etcd does not always take the last.
type urlsFlag []string

func (f *urlsFlag) Set(value string) error {
	*f = append(*f, value)
	return nil
}

func (f *urlsFlag) String() string {
	if len(*f) == 0 {
		return ""
	}
	return (*f)[len(*f)-1]
}

// passthroughFlags returns hidden flags for the rest of etcd's command line. A name that is in own keeps
// its meaning.
func passthroughFlags(own []cli.Flag) []cli.Flag {
	taken := make(map[string]bool, len(own))
	for _, f := range own {
		taken[f.Names()[0]] = true
	}
	var flags []cli.Flag
	add := func(name string, value *otherFlag) {
		if !taken[name] {
			flags = append(flags, &cli.GenericFlag{Name: name, Value: value, Hidden: true})
		}
	}
	for _, f := range etcdconf.OtherFlags() {
		add(f.Name, &otherFlag{boolean: f.Bool})
	}
	for _, name := range etcdconf.ObsoleteFlags() {
		add(name, &otherFlag{boolean: true, obsolete: true})
	}
	return flags
}

// asPassthroughFlag returns nil unless f comes from passthroughFlags.
func asPassthroughFlag(f cli.Flag) *otherFlag {
	generic, ok := f.(*cli.GenericFlag)
	if !ok {
		return nil
	}
	other, _ := generic.Value.(*otherFlag)
	return other
}

// withoutUnusedPassthroughFlags removes the flags from passthroughFlags that args do not name. After parsing,
// urfave/cli searches all flags once for each flag, which would take a third of the run time.
func withoutUnusedPassthroughFlags(flags []cli.Flag, args []string) []cli.Flag {
	named := make(map[string]bool, len(args))
	for _, arg := range args {
		named[flagname.In(arg)] = true
	}
	return slices.DeleteFunc(slices.Clone(flags), func(f cli.Flag) bool {
		return asPassthroughFlag(f) != nil && !named[f.Names()[0]]
	})
}

// givenPassthroughFlags returns each use of a flag from passthroughFlags, except those that etcd ignores.
func givenPassthroughFlags(c *cli.Context) []etcdconf.Flag {
	var given []etcdconf.Flag
	for _, f := range c.Command.Flags {
		other := asPassthroughFlag(f)
		if other == nil || other.obsolete {
			continue
		}
		for _, value := range other.values {
			given = append(given, etcdconf.Flag{Name: f.Names()[0], Value: value})
		}
	}
	return given
}

// acceptEtcdLogLevel keeps the level for etcd. For this program, it turns etcd's levels above error into
// error, because errors are always logged.
func (a *app) acceptEtcdLogLevel(c *cli.Context) error {
	level, err := zapcore.ParseLevel(c.String("log-level")) // setUpLogAndOutput reports a level that does not exist.
	if err == nil && c.String("log-level") != "" {
		a.etcdLogLevel = level.String() // etcd 3.4 accepts no other spelling.
	}
	if !slices.Contains([]zapcore.Level{zapcore.DPanicLevel, zapcore.PanicLevel, zapcore.FatalLevel}, level) {
		return nil
	}
	return c.Set("log-level", "error")
}
