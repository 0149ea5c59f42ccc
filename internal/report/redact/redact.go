// Package redact keeps secrets out of etcdinit's output. It decides which flags, environment variables,
// URLs and plugin parameters are secret, and removes their values from text.
//
// A password may be a common word such as "root", which cannot be replaced wherever it occurs. So
// a secret is removed where it stands beside its name or in its URL, and elsewhere only if it is
// too distinctive to be part of ordinary text.
package redact

import (
	"cmp"
	"encoding/json"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Mask stands for a secret. It is the one that net/url uses.
const Mask = "xxxxx"

// Setting reports whether the value of a flag or variable contains a secret.
func Setting(name, value string) bool { return len(secretsOf(name, value)) > 0 }

// Arg is one word of a command line.
type Arg struct {
	Flag   string // with its dashes; "" unless the word is the value of a flag
	Value  string
	Joined bool // the word is Flag=Value
}

// Args splits a command line into flags and values. It does not know which flags take a value, so
// a word that follows a flag counts as its value. The value of a secret flag may start with a dash.
func Args(words []string) []Arg {
	args := make([]Arg, len(words))
	flag := ""
	for i, word := range words {
		name, value, joined := strings.Cut(word, "=")
		switch {
		case !strings.HasPrefix(word, "-") || secretName(flag):
			args[i] = Arg{Flag: flag, Value: word}
			flag = ""
		case joined:
			args[i] = Arg{Flag: name, Value: value, Joined: true}
			flag = ""
		case word == "--":
			args[i] = Arg{Value: word}
			flag = ""
		default:
			args[i] = Arg{Value: word}
			flag = word
		}
	}
	return args
}

// Secret reports whether the word contains a secret.
func (a Arg) Secret() bool { return len(a.secrets()) > 0 }

func (a Arg) secrets() []secret {
	list := secretsOf(a.Flag, a.Value)
	if key, value, ok := strings.Cut(a.Value, "="); ok && !strings.ContainsAny(key, ":/?") { // a plugin's parameter, or env's
		list = slices.Concat(list, secretsOf(key, value), envSecrets(a.Value))
	}
	return list
}

// secret is a value, with the text around it in the input that it came from.
type secret struct{ before, value, after string }

// secretsOf returns the secrets in the value of a flag, variable or parameter.
func secretsOf(name, value string) []secret {
	list := append(urlSecrets(value), ageSecrets(value)...)
	if strings.HasSuffix(normal(name), "discovery") {
		list = append(list, sourceSecrets(strings.Trim(value, `"'`))...)
	}
	var user string // with its colon
	switch bare := strings.Trim(value, `"'`); {
	case bare == "":
		return list
	case secretName(name):
		list = append(list, secret{value: bare})
		if !strings.HasPrefix(name, "-") { // a plugin's request has its parameters as JSON
			list = append(list, secret{before: `"` + name + `":"`, value: value, after: `"`})
		}
	case strings.HasSuffix(normal(name), "user") && strings.Contains(bare, ":"):
		user, value, _ = strings.Cut(strings.TrimRight(value, `"'`), ":")
		user += ":"
		list = append(list, secret{value: value})
	default:
		return list
	}
	if !strings.HasPrefix(name, "-") {
		return append(list, secret{before: name + "=" + user, value: value})
	}
	for _, separator := range []string{"=", " ", `","`, `", "`} { // the last two are those of a list in a log line
		list = append(list, secret{before: "-" + strings.TrimLeft(name, "-") + separator + user, value: value})
	}
	return list
}

// ageSecrets returns the private keys of age in a value, which are given by mistake in place of a path
// or a public key.
func ageSecrets(value string) (list []secret) {
	const prefix = "AGE-SECRET-KEY-"
	for _, rest := range strings.Split(value, prefix)[1:] {
		list = append(list, secret{before: prefix, value: regexp.MustCompile(`^[\w-]*`).FindString(rest)})
	}
	return list
}

// normal returns a name in lower case and without separators.
func normal(name string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "", ".", "").Replace(name))
}

// secretName reports whether a flag, variable or parameter of this name holds a secret.
func secretName(name string) bool {
	n := normal(name)
	endsIn := func(suffixes ...string) bool {
		return slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(n, s) })
	}
	isTokenType := n == "etcdauthtoken" || (n == "authtoken" && strings.HasPrefix(name, "-"))
	if endsIn("initialclustertoken") || isTokenType {
		return false // etcd's name for a cluster, and its choice between simple tokens and JWT
	}
	return n == "sig" || n == "pass" || n == "pw" ||
		endsIn("password", "passwd", "passphrase", "secret", "token", "credential", "signature", "apikey", "accesskey", "secretkey", "privatekey")
}

// urlSecrets returns the secrets of the URLs in a value. The URLs need not be valid.
func urlSecrets(value string) []secret {
	value = strings.Trim(value, `"'`)
	if strings.HasPrefix(strings.ToLower(value), "exec:") {
		_, query, _ := strings.Cut(value, "?")
		return parameterSecrets(query)
	}
	if !strings.Contains(value, "://") {
		return nil
	}
	var list []secret
	starts := regexp.MustCompile(`[A-Za-z][A-Za-z0-9]*://`).FindAllStringIndex(value, -1)
	for i, start := range starts {
		end := len(value)
		if i+1 < len(starts) {
			end = starts[i+1][0]
		}
		list = append(list, userinfoSecrets(strings.TrimSuffix(value[start[1]:end], ","))...)
		switch strings.ToLower(value[start[0]:start[1]]) {
		case "srv://", "dns://": // their parameters are our own options
		default:
			if _, query, _ := strings.Cut(value[start[1]:end], "?"); query != "" {
				list = append(list, secret{before: "?", value: query})
				list = append(list, parameterSecrets(query)...)
			}
		}
	}
	return list
}

// sourceSecrets returns the secret parameters of a discovery source, even if its scheme or a
// separator is mistyped.
func sourceSecrets(source string) []secret {
	query := strings.NewReplacer("?", "&", ";", "&", "#", "&", " ", "&").Replace(source)
	list := parameterSecrets(query)
	if strings.Contains(strings.SplitAfter(source, "?")[0], "://") { // In a web URL, env is the server's parameter.
		return list
	}
	for pair := range strings.SplitSeq(query, "&") {
		list = append(list, envSecrets(pair)...)
	}
	return list
}

// envSecrets returns the value of a plugin's env= parameter, unless it is only a variable's name.
func envSecrets(pair string) []secret {
	value, isEnv := strings.CutPrefix(pair, "env=")
	if !isEnv || regexp.MustCompile(`^([A-Za-z_]\w*)?$`).MatchString(value) {
		return nil
	}
	return []secret{{before: "env=", value: value}}
}

// userinfoSecrets returns the password of a URL without its scheme, or a token in the user's place.
func userinfoSecrets(rest string) []secret {
	at := strings.LastIndex(rest, "@")
	if u, err := url.Parse("//" + rest); err == nil {
		if u.User == nil {
			return nil
		}
		at = strings.LastIndex(rest[:strings.IndexAny(rest+"/", "/?#")], "@")
	}
	if at < 0 {
		return nil
	}
	before := "://"
	password := rest[:at]
	if user, after, ok := strings.Cut(password, ":"); ok {
		before += user + ":"
		password = after
	}
	list := []secret{{before: before, value: password, after: "@"}, {value: unescaped(password)}}
	if end := strings.IndexAny(password, "/?#"); end > 0 { // net/url reports this part as an invalid port
		list = append(list, secret{before: `":`, value: password[:end], after: `"`})
	}
	return list
}

// parameterSecrets returns the values in a query that have secret names or contain a secret URL.
func parameterSecrets(query string) []secret {
	var list []secret
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if found := secretsOf(name, unescaped(value)); len(found) > 0 {
			list = append(append(list, found...), secret{before: name + "=", value: value})
		}
	}
	return list
}

func unescaped(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// distinctive reports whether a value is unlikely to be a word, a name or a number in our output.
func distinctive(value string) bool {
	if strings.Trim(value, "0123456789.") == "" {
		return false
	}
	return len(value) >= 20 || (len(value) >= 8 && strings.Trim(strings.ToLower(value), "abcdefghijklmnopqrstuvwxyz-_./ ") != "")
}

// Secrets removes the secrets of one run from text. The zero value knows no secrets, and only
// removes the passwords and parameters of URLs.
type Secrets struct{ replacer *strings.Replacer }

// Find collects the secrets in a command line and an environment.
func Find(words, environ []string) Secrets {
	var all []secret
	var public []string // inputs that are printed as they are
	for _, arg := range Args(words) {
		found := arg.secrets()
		if all = append(all, found...); len(found) == 0 {
			public = append(public, arg.Value)
		}
	}
	for _, kv := range environ {
		name, value, _ := strings.Cut(kv, "=")
		found := secretsOf(name, value)
		if all = append(all, found...); len(found) == 0 && strings.HasPrefix(name, "ETCD") {
			public = append(public, value)
		}
	}
	var pairs [][2]string
	for _, s := range all {
		if s.value == "" {
			continue
		}
		alone := distinctive(s.value) && !slices.ContainsFunc(public, func(p string) bool { return strings.Contains(p, s.value) })
		for _, escape := range []func(string) string{strings.Clone, goEscaped, jsonEscaped, twiceEscaped} {
			if s.before != "" {
				masked := escape(s.before) + Mask + escape(s.after)
				pairs = append(pairs, [2]string{escape(s.before + s.value + s.after), masked},
					[2]string{s.before + escape(s.value) + s.after, s.before + Mask + s.after})
			}
			if alone && s.before != "?" && strings.Trim(s.value, `"`) == s.value {
				pairs = append(pairs, [2]string{escape(s.value), Mask})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b [2]string) int { return cmp.Compare(len(b[0]), len(a[0])) }) // the first match wins
	var flat []string
	for _, pair := range pairs {
		flat = append(flat, pair[:]...)
	}
	return Secrets{strings.NewReplacer(flat...)}
}

// goEscaped is text as %q prints it, without the quotes.
func goEscaped(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

// jsonEscaped is text as json.Marshal writes it, without the quotes.
func jsonEscaped(text string) string {
	quoted, err := json.Marshal(text)
	if err != nil {
		return text
	}
	return string(quoted[1 : len(quoted)-1])
}

// twiceEscaped is text that was printed with %q, in a JSON log line.
func twiceEscaped(text string) string { return goEscaped(goEscaped(text)) }

// Text returns text without secrets. It also masks the password of any URL and the parameters of a
// web URL, because those may come from a file or from a server. JSON stays valid.
func (s Secrets) Text(text string) string {
	if s.replacer != nil {
		text = s.replacer.Replace(text)
	}
	if !strings.Contains(text, "://") {
		return text
	}
	if strings.Contains(text, "@") {
		text = regexp.MustCompile(`(://[^\s/?#@:"\\]*:)[^\s/?#"\\,]+@`).ReplaceAllString(text, "${1}"+Mask+"@")
	}
	if strings.Contains(text, "?") {
		text = regexp.MustCompile(`(https?://[^\s?"'\\]+\?)[\w%.-]+=[^\s"'\\]*[^\s"'\\:;,.)]`).ReplaceAllString(text, "${1}"+Mask)
	}
	return text
}

// Writer removes secrets from what is written to W. A secret must not span two calls of Write.
type Writer struct {
	W       io.Writer
	Secrets Secrets
}

func (w Writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.W, w.Secrets.Text(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
