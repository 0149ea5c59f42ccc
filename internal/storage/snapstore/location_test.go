package snapstore

import (
	"strings"
	"testing"
)

func TestParseLocation(t *testing.T) {
	for _, tt := range []struct {
		text string
		want Location
		file string // the path of "f" in it
	}{
		{"/var/backups/", Location{Dir: "/var/backups/"}, "/var/backups/f"},
		{"link/../b", Location{Dir: "link/../b"}, "link/../b/f"},
		{"./a://b", Location{Dir: "./a://b"}, "./a://b/f"},
		{"file:///var/my%20backups", Location{Dir: "/var/my backups"}, "/var/my backups/f"},
		{"s3://bucket", Location{Bucket: "bucket"}, "s3://bucket/f"},
		{"S3://bucket/", Location{Bucket: "bucket"}, "s3://bucket/f"},
		{"s3://my.bucket/a b/%41+ü/", Location{Bucket: "my.bucket", Prefix: "a b/%41+ü"}, "s3://my.bucket/a b/%41+ü/f"},
	} {
		if got, err := ParseLocation(tt.text); err != nil || got != tt.want || got.Join("f") != tt.file {
			t.Errorf("%s: %+v with the file %s, %v", tt.text, got, got.Join("f"), err)
		}
	}
}

func TestBadLocations(t *testing.T) {
	for text, want := range map[string]string{
		"": "empty", "s3://": "not a valid", "s3:///a": "not a valid", "s3://a b c": "not a valid", "s3://bucket/\xff": "not a valid",
		"s3://id:SECRET@bucket": "AWS_ACCESS_KEY_ID", "s3://id:SEC/SECRET@bucket": "AWS_ACCESS_KEY_ID", "s3://host:9000/b": "AWS_ENDPOINT_URL",
		"s3://bucket/a?key=SECRET": "no parameters", "s3://bucket//a": "contains", "s3://bucket/a/../b": "contains",
		"s3://bucket/a\r": "contains", "s3://bucket/" + strings.Repeat("a", 901): "longer than 900",
		"gs://bucket": "not a URL with gs://", "https://u:SECRET@host/a": "not a URL with https://", "file://host/a": "file:///path",
	} {
		if _, err := ParseLocation(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func FuzzParseLocation(f *testing.F) {
	for _, text := range []string{"s3://bucket/a/b/", "file:///a", "a/b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, err := ParseLocation(text)
		if err != nil {
			return
		}
		if again, err := ParseLocation(at.String()); err != nil || again != at {
			t.Errorf("%q is %+v, but its text is %+v, %v", text, at, again, err)
		}
		if parent, name := at.Split(); at.Prefix != "" && parent.Join(name) != at.String() {
			t.Errorf("%q splits into %+v and %q", text, parent, name)
		}
	})
}
