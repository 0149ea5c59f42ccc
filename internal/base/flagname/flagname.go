// Package flagname finds the name of a flag in a command line, and converts between flag names and the
// corresponding environment variable names.
package flagname

import "strings"

// In returns the flag in a word of a command line, such as "size" for --size=3. It returns "" for
// a word that is not a flag.
func In(word string) string {
	if !strings.HasPrefix(word, "-") {
		return ""
	}
	name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
	return name
}

// ToVariable spells a flag's name as its variable does, without the prefix: SELF_IP for self-ip.
func ToVariable(flag string) string { return strings.ToUpper(strings.ReplaceAll(flag, "-", "_")) }

// FromVariable is the reverse of ToVariable.
func FromVariable(variable string) string {
	return strings.ToLower(strings.ReplaceAll(variable, "_", "-"))
}
