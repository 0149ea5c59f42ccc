package snapstore

import (
	"context"
	"io/fs"
	"os"
	"strings"
)

func (d directory) Folders(context.Context) ([]Store, error) {
	names, err := os.ReadDir(d.at.Dir)
	if err != nil {
		return nil, d.failure("list", d.at.Dir, err)
	}
	var folders []Store
	for _, name := range names {
		path := d.at.Join(name.Name())
		isDir := name.IsDir()
		if name.Type()&fs.ModeSymlink != 0 {
			target, err := os.Stat(path)
			isDir = err == nil && target.IsDir()
		}
		if isDir && isListed(name.Name()) && name.Name() != "lost+found" {
			folder := d
			folder.at = Location{Dir: path}
			folders = append(folders, folder)
		}
	}
	return folders, nil
}

func (b *bucket) Folders(ctx context.Context) ([]Store, error) {
	prefix := b.at.key("")
	objects, err := b.objects(ctx, prefix, 0)
	if err != nil {
		return nil, err
	}
	var folders []Store
	for _, object := range objects {
		if name, ok := strings.CutSuffix(strings.TrimPrefix(object.Key, prefix), "/"); ok && isListed(name) {
			folder := *b
			folder.at.Prefix = b.at.key(name)
			folders = append(folders, &folder)
		}
	}
	return folders, nil
}
