package httpget

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"": 0, "soon": 0, "-1": 0, "7": 7 * time.Second, "99999999999999999999": maxRetryAfter,
		"Mon, 01 Jan 2024 00:00:09 GMT": 9 * time.Second, "Sun, 31 Dec 2023 00:00:00 GMT": 0,
	} {
		if got := RetryAfter(http.Header{"Retry-After": {value}, "Date": {"Mon, 01 Jan 2024 00:00:00 GMT"}}); got != want {
			t.Errorf("%q: got %v, want %v", value, got, want)
		}
	}
}

func TestCheckRedirect(t *testing.T) {
	for schemes, allowed := range map[string]bool{
		"http http": true, "http https https": true, "https http": false, "http https http": false, "http http http http": false,
	} {
		var chain []*http.Request
		for scheme := range strings.FieldsSeq(schemes) {
			chain = append(chain, httptest.NewRequestWithContext(t.Context(), http.MethodGet, scheme+"://example.org/?secret", http.NoBody))
		}
		last := len(chain) - 1
		err := CheckRedirect(chain[last], chain[:last], 2)
		if _, refused := errors.AsType[*RedirectError](err); refused == allowed || refused && strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want allowed: %t", schemes, err, allowed)
		}
	}
}
