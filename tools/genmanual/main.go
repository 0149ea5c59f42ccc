// Command genmanual writes the manual that ships in the packages: everything in docs, and the pages for
// deployments, plugins and discovery sources. It moves the pages in docs to the top-level directory and
// rewrites links to match. Links to any other file point to the repository. Run it in the project's
// root directory, with an existing DIR:
//
//	go run ./tools/genmanual VERSION DIR
package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
)

const repositoryURL = "https://github.com/etcdinit/etcdinit/blob/"

// relativeLink matches the file of an inline link, and the character behind it.
var relativeLink = regexp.MustCompile(`\]\(([^\s:#)]+)([#)])`)

// manual maps each file of the manual from its path in the project to its installed path.
type manual map[string]string

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: genmanual VERSION DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "genmanual:", err)
		os.Exit(1)
	}
}

func write(version, dir string) error {
	files, err := findManual()
	if err != nil {
		return err
	}
	output, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer output.Close()
	for source, installed := range files {
		content, err := os.ReadFile(source)
		if err != nil {
			return err
		}
		if path.Ext(source) == ".md" {
			content = []byte(files.rewriteLinks(source, string(content), version))
		}
		if err := output.MkdirAll(path.Dir(installed), 0o700); err != nil {
			return err
		}
		if err := output.WriteFile(installed, content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func findManual() (manual, error) {
	files := manual{}
	for _, folder := range []string{"docs", "deploy", "plugins"} {
		err := fs.WalkDir(os.DirFS("."), folder, func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			ignored := entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), ".")
			switch {
			case ignored && entry.IsDir():
				return fs.SkipDir
			case ignored, entry.IsDir():
			case folder == "docs", path.Ext(name) == ".md":
				files[name] = strings.TrimPrefix(name, "docs/")
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	files["deploy/systemd/README.md"] = "README.systemd.md" // Users' runbooks may name this path.
	return files, nil
}

// rewriteLinks returns the text of a page with links that work at its installed path.
func (m manual) rewriteLinks(page, text, version string) string {
	toTop := strings.Repeat("../", strings.Count(m[page], "/"))
	return relativeLink.ReplaceAllStringFunc(text, func(link string) string {
		match := relativeLink.FindStringSubmatch(link)
		file, end := match[1], match[2]
		source := path.Join(path.Dir(page), file)
		installed, shipped := m[source]
		switch {
		case !shipped:
			file = repositoryURL + version + "/" + source
		case installed != path.Join(path.Dir(m[page]), file):
			file = toTop + installed
		}
		return "](" + file + end
	})
}
