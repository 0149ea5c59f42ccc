package etcdconf

import (
	"errors"
	"testing"
)

func TestLosesOwnSettingIgnoresTheMessage(t *testing.T) {
	for _, tt := range []struct {
		setting, message string
		want             bool
	}{
		{"ETCDINIT_ENDPOINT", "a misspelt variable", true},
		{"ETCD_NAME", "did you mean ETCDINIT_SELF_NAME?", false},
		{"data-dir", "ETCDINIT_", false},
	} {
		var objections Objections
		objections.AddLostSetting(tt.setting, errors.New(tt.message))
		if got := objections[0].LosesOwnSetting(); got != tt.want {
			t.Errorf("%s: got %t", tt.setting, got)
		}
	}
}
