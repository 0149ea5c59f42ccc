//go:build ignore

// This program parses its arguments and environment variables with etcd's own code, and writes the
// effective configuration as JSON to the file that $EFFECTIVE_OUT specifies. It fails wherever etcd
// would exit while parsing. With the single argument "flags", it prints the names of etcd's flags.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net/url"
	"os"
	"reflect"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

func main() {
	cfg := newConfig()
	if len(os.Args) == 2 && os.Args[1] == "flags" {
		cfg.cf.flagSet.VisitAll(func(f *flag.Flag) { fmt.Println(f.Name) })
		return
	}
	if err := cfg.parse(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
	effective := map[string]string{
		"ConnReadTimeout":  rafthttp.ConnReadTimeout.String(),
		"ConnWriteTimeout": rafthttp.ConnWriteTimeout.String(),
	}
	addFields(effective, "", reflect.ValueOf(cfg.ec))
	data, err := json.Marshal(effective)
	if err == nil {
		err = os.WriteFile(os.Getenv("EFFECTIVE_OUT"), data, 0o600)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// addFields stores the exported fields of a struct, and those of the structs in it, as text.
func addFields(into map[string]string, prefix string, v reflect.Value) {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		if !field.IsExported() || field.Type.Kind() == reflect.Func || field.Type.Kind() == reflect.Pointer {
			continue
		}
		name := prefix + field.Name
		switch value := v.Field(i).Interface().(type) {
		case []string:
			into[name] = fmt.Sprintf("%q", value)
		case map[string]struct{}:
			into[name] = fmt.Sprintf("%q", value)
		case []url.URL:
			var urls []string
			for _, u := range value {
				urls = append(urls, u.String())
			}
			into[name] = fmt.Sprintf("%q", urls)
		default:
			if field.Type.Kind() == reflect.Struct {
				addFields(into, name+".", v.Field(i))
			} else {
				into[name] = fmt.Sprint(value)
			}
		}
	}
}
