package kube

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestReplaceTaskItems(t *testing.T) {
	t.Parallel()
	const list = "/spec/template/spec/volumes"
	patch := func(items, added []string) []patchOperation {
		return replaceTaskItems("volumes", items, added, 1, func(name string) string { return name })
	}
	assert.Empty(t, patch(nil, nil))
	assert.Equal(t, []patchOperation{{"add", list, []string{"new"}}}, patch(nil, []string{"new"}))
	assert.Equal(t, []patchOperation{{Op: "remove", Path: list + "/2"}, {Op: "remove", Path: list + "/0"}, {"add", list + "/1", "new"}},
		patch([]string{"etcdinit-task-a", "own", "etcdinit-task-b"}, []string{"new"}))
}
