package snapshot

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

func TestPrefer(t *testing.T) {
	t.Parallel()
	day := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	saved := func(minute int, cluster types.ID, revision int64) Offer {
		return Offer{Name: snapstore.Name{Time: day.Add(time.Duration(minute) * time.Minute), ClusterID: cluster, Revision: revision}.String()}
	}
	const nobody = -1
	for name, tt := range map[string]struct {
		offers []Offer
		want   int
	}{
		"none":                        {nil, nobody},
		"the same twice":              {[]Offer{saved(0, 1, 5), saved(0, 1, 5)}, 0},
		"a higher revision":           {[]Offer{saved(0, 1, 5), saved(90, 1, 7)}, 1},
		"the same revision":           {[]Offer{saved(0, 1, 5), saved(90, 1, 5)}, 1},
		"a wrong clock":               {[]Offer{saved(0, 1, 7), saved(10, 1, 5)}, 0},
		"started empty":               {[]Offer{saved(0, 1, 7), saved(90, 1, 5)}, nobody},
		"a restored cluster":          {[]Offer{saved(0, 2, 7), saved(90, 1, 1e9)}, 1},
		"another cluster is higher":   {[]Offer{saved(0, 2, 7), saved(10, 1, 5)}, nobody},
		"in turn":                     {[]Offer{saved(0, 1, 5), saved(10, 2, 6), saved(20, 1, 7)}, nobody},
		"another tool":                {[]Offer{{"a.db", 7}, {"b.db", 5}}, 0},
		"an unknown revision":         {[]Offer{{"a.db", 7}, {"b.db", 0}}, 1},
		"known from another offer":    {[]Offer{{"a.db", 7}, {"b.db", 0}, {"b.db", 5}}, 0},
		"another tool, started empty": {[]Offer{{"db-2026-03-01_00-00", 7}, {"db-2026-03-02_00-00", 5}}, nobody},
		"both kinds":                  {[]Offer{{"db-2026-03-01_00-00", 5}, saved(90, 1, 7)}, 1},
		"both kinds, outranked":       {[]Offer{{"db-2026-03-01_00-00", 9}, saved(90, 1, 7)}, nobody},
	} {
		want := ""
		if tt.want != nobody {
			want = tt.offers[tt.want].Name
		}
		for range 2 {
			if got, ok := Prefer(tt.offers, day.AddDate(0, 1, 0)); got != want || ok != (want != "") {
				t.Errorf("%s: %q, %t, want %q", name, got, ok, want)
			}
			slices.Reverse(tt.offers)
		}
	}
}
