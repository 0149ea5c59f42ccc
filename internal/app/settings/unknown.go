package settings

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/base/suggest"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// maxUnknownVariables limits the searches for similar names.
const maxUnknownVariables = 1000

var generatedName = regexp.MustCompile(
	`_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$|^ETCDINIT_(ARG\d+|TOOLS(_DIR)?)$`)

// generatedVariable reports whether Kubernetes sets this variable for a Service whose name begins
// with etcdinit, a printed command uses it in place of a secret argument, or it tells the tests where
// etcd is.
func generatedVariable(name, value string) bool {
	return generatedName.MatchString(name) || (strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://"))
}

// UnknownVariable is an ETCDINIT_* variable that no command reads.
type UnknownVariable struct {
	Name string
	// Suggestion is the unset variable of this command or of etcd that Name is a misspelling of, or "".
	Suggestion string
	hint       string
}

// Warning reports that the variable is ignored.
func (v UnknownVariable) Warning() exit.Message {
	return exit.Message{Msg: "unknown variable " + v.Name + " is ignored", Hints: []string{v.hint}}
}

// unknownVariables returns the variables of this program that no command reads, unless there are too many.
func (r *resolver) unknownVariables() ([]UnknownVariable, error) {
	known := r.in.KnownVariables
	var unknown []UnknownVariable
	for _, kv := range r.Environ {
		name, value, _ := strings.Cut(kv, "=")
		given, ours := strings.CutPrefix(name, Prefix)
		if ours && value != "" && !slices.Contains(known, given) && !generatedVariable(name, value) {
			unknown = append(unknown, UnknownVariable{Name: name})
		}
	}
	if len(unknown) > maxUnknownVariables {
		return nil, exit.UsageWithHints(
			fmt.Sprintf("%d unknown %s variables are set: the limit is %d", len(unknown), Prefix, maxUnknownVariables),
			fmt.Sprintf("remove those that etcdinit does not read, such as %.100s", unknown[0].Name))
	}
	for i := range unknown {
		v := &unknown[i]
		given := strings.TrimPrefix(v.Name, Prefix)
		v.Suggestion = r.suggestedVariable(given)
		v.hint = "the nearest name is " + cmp.Or(v.Suggestion, Prefix+suggest.Nearest(given, known))
		if flag := flagname.FromVariable(given); r.acceptsFlag(flag) {
			v.hint = "give the flag --" + flag + " instead"
		}
	}
	return unknown, nil
}

// acceptsFlag is hasFlag, but includes etcd's flags that the command only passes on.
func (r *resolver) acceptsFlag(name string) bool {
	named := func(f etcdconf.FlagInfo) bool { return f.Name == name }
	return r.hasFlag(name) || (r.in.Command.TakesEtcdArguments && slices.ContainsFunc(etcdconf.OtherFlags(), named))
}

// suggestedVariable returns etcd's variable with the given name, or the command's variable that is one letter
// off. It returns "" if there is none, or if that variable is set, too. given has no prefix.
func (r *resolver) suggestedVariable(given string) string {
	isSet := func(name string) bool {
		return slices.ContainsFunc(r.Environ, func(kv string) bool { return strings.HasPrefix(kv, name+"=") && kv != name+"=" })
	}
	theirs := "ETCD_" + given
	ofEtcd := theirs == configFileVariable
	for _, f := range etcdconf.Flags() {
		ofEtcd = ofEtcd || etcdconf.Flag{Name: f.Name}.Variable() == theirs
	}
	if ofEtcd && !isSet(theirs) {
		return theirs
	}
	var names []string
	for _, f := range r.flags {
		for _, v := range f.Variables {
			names = append(names, flagname.FromVariable(strings.TrimPrefix(v, Prefix)))
		}
	}
	ours := Prefix + flagname.ToVariable(suggest.Closest(given, names))
	if ours == Prefix || ours == Prefix+given || isSet(ours) {
		return ""
	}
	return ours
}
