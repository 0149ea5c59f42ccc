//go:build e2e

package fakesystemd

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// assignment matches a line of a unit or of an EnvironmentFile=.
var assignment = regexp.MustCompile(`(?m)^(\w+)=(.*)$`)

// unit is a unit file with its drop-ins.
type unit struct {
	file     string
	text     string
	settings map[string][]string
}

// printUnit prints the path of the unit $1, its text and its drop-ins. Those in a-.service.d apply to a-b.service.
const printUnit = `
file=/etc/systemd/system/$1
[ -e "$file" ] || file=/usr/lib/systemd/system/$1
echo "$file"
cat "$file"
for dropin in /etc/systemd/system/"${1%%-*}-.${1##*.}".d/*.conf /etc/systemd/system/"$1".d/*.conf; do
	[ ! -e "$dropin" ] || cat "$dropin"
done`

func readUnit(host *lab.Host, name string) (unit, error) {
	printed, err := shell(host, printUnit, name)
	if err != nil {
		return unit{}, fmt.Errorf("read %s: %w", name, err)
	}
	file, text, _ := strings.Cut(printed, "\n")
	text = strings.ReplaceAll(text, "\\\n", " ")
	u := unit{file: file, text: text, settings: map[string][]string{}}
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		if key, value := match[1], match[2]; value == "" {
			delete(u.settings, key)
		} else {
			u.settings[key] = append(u.settings[key], value)
		}
	}
	return u, nil
}

func (u unit) name() string { return path.Base(u.file) }

// last returns the value of a setting that is no list.
func (u unit) last(key string) string {
	values := u.settings[key]
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// variables returns the unit's NAME=value pairs. The last one for a name wins.
func (u unit) variables(host *lab.Host) ([]string, error) {
	variables := strings.Fields(strings.Join(u.settings["Environment"], " "))
	for _, setting := range u.settings["EnvironmentFile"] {
		file, optional := strings.CutPrefix(setting, "-")
		text, err := shell(host, `cat "$1"`, file)
		if err != nil && !optional {
			return nil, err
		}
		variables = append(variables, assignment.FindAllString(text, -1)...)
	}
	return variables, nil
}

// enableLink is the symbolic link that exists while the unit is enabled.
func (u unit) enableLink() string { return path.Join(wantsDir(u.last("WantedBy")), u.name()) }

func wantsDir(name string) string { return "/etc/systemd/system/" + name + ".wants" }

func fullName(name string) string {
	if path.Ext(name) == "" {
		return name + ".service"
	}
	return name
}
