package backup

import (
	"context"
	"io/fs"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
)

func (d directory) Folders(context.Context) ([]Store, error) {
	names, err := os.ReadDir(d.at.Dir)
	if err != nil {
		return nil, d.failure("list", d.at.Dir, err)
	}
	var folders []Store
	for _, name := range names {
		path, isDir := d.at.Join(name.Name()), name.IsDir()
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
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	var folders []Store
	prefix := b.at.key("")
	for object := range client.ListObjectsIter(ctx, b.at.Bucket, minio.ListObjectsOptions{Prefix: prefix, FetchOwner: new(false)}) {
		if object.Err != nil {
			return nil, b.failure(ctx, "list", b.at.String(), object.Err)
		}
		if name, ok := strings.CutSuffix(strings.TrimPrefix(object.Key, prefix), "/"); ok && isListed(name) {
			folder := *b
			folder.at.Prefix = b.at.key(name)
			folders = append(folders, &folder)
		}
	}
	return folders, b.failure(ctx, "list", b.at.String(), ctx.Err()) // see List
}
