package s3test

import (
	"fmt"
	"net/http"
	"strings"
)

// EndlessListing is a hook that answers every listing with a thousand objects, and announces more. All other
// requests reach the server.
func EndlessListing(w http.ResponseWriter, r *http.Request, server http.Handler) {
	if !r.URL.Query().Has("list-type") {
		server.ServeHTTP(w, r)
		return
	}
	objects := strings.Repeat("<Contents><Key>repeated</Key></Contents>", 1000)
	const more = "<IsTruncated>true</IsTruncated><NextContinuationToken>more</NextContinuationToken>"
	fmt.Fprint(w, "<ListBucketResult>", more, objects, "</ListBucketResult>")
}
