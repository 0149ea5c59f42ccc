package snapstore

import (
	"cmp"
	"crypto/x509"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/report/stall"
)

// addressingVariable is the variable for the profile's addressing_style. AWS's tools have none.
const addressingVariable = "AWS_S3_ADDRESSING_STYLE"

// s3Client is a client, with what its errors need to name a wrong setting.
type s3Client struct {
	*minio.Core
	endpoint, region, bundle setting
	keyOrigin                string
	asked                    atomic.Pointer[string] // the scheme and host of the last request
}

// connect makes a client. It sends no request.
func (o Options) connect() (*s3Client, error) { return o.connectThrough(newTransport) }

// connectThrough makes a client whose requests all go through the results of transport.
func (o Options) connectThrough(transport func(roots *x509.CertPool, proxy bool) http.RoundTripper) (*s3Client, error) {
	files, err := o.readAWSFiles()
	if err != nil {
		return nil, err
	}
	p, err := files.profile()
	if err != nil {
		return nil, err
	}
	c := &s3Client{
		endpoint: cmp.Or(o.env("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"), p["services.s3.endpoint_url"], p["s3.endpoint_url"],
			p["s3api.endpoint_url"], p["endpoint_url"]),
		region: cmp.Or(o.env("AWS_REGION", "AWS_DEFAULT_REGION"), p["region"]), // if it is not set, the client asks the server
		bundle: cmp.Or(o.env("AWS_CA_BUNDLE"), p["ca_bundle"]),
	}
	if err = checkText(c.region); err != nil {
		return nil, err
	}
	endpoint, err := o.chooseEndpoint(p, c.endpoint, c.region.value)
	if err != nil {
		return nil, err
	}
	lookup, err := bucketLookup(cmp.Or(o.env(addressingVariable), p["s3.addressing_style"], p["addressing_style"]), endpoint)
	if err != nil {
		return nil, err
	}
	roots, err := readCABundle(c.bundle)
	if err != nil {
		return nil, err
	}
	proxied := hostCheck{c, stall.Transport{Next: transport(roots, true), Limit: o.StallLimit()}}
	keys, err := o.keySource(files, p, c.region.value, proxied, hostCheck{c, transport(roots, false)})
	if err != nil {
		return nil, err
	}
	c.keyOrigin = keys.origin
	c.Core, err = minio.NewCore(endpoint.Host, &minio.Options{
		Creds: credentials.New(keys), Secure: endpoint.Scheme == "https", Region: c.region.value, Transport: listingCheck{proxied},
		BucketLookup: lookup, MaxRetries: 1, // bucket.send retries for longer, and logs it
	})
	if err != nil {
		return nil, badSettings("the S3 endpoint cannot be used ("+cmp.Or(c.endpoint, c.region).origin+")", err)
	}
	// minio-go would use dual stack by default. VPC endpoints and egress lists often lack those names.
	c.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack.") || (!c.endpoint.isSet() && o.dualStack(p)))
	return c, nil
}

func (o Options) dualStack(p profile) bool {
	return cmp.Or(o.env("AWS_USE_DUALSTACK_ENDPOINT"), p["s3.use_dualstack_endpoint"], p["use_dualstack_endpoint"]).isTrue()
}

// chooseEndpoint returns the configured server, or else Amazon's.
func (o Options) chooseEndpoint(p profile, configured setting, region string) (*url.URL, error) {
	ignore := cmp.Or(o.env("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), p["ignore_configured_endpoint_urls"])
	fips := cmp.Or(o.env("AWS_USE_FIPS_ENDPOINT"), p["use_fips_endpoint"])
	stack := "."
	if o.dualStack(p) {
		stack = ".dualstack."
	}
	host := "s3.amazonaws.com" // minio-go replaces it by the host of the bucket's region
	switch {
	case configured.isSet() && ignore.isTrue():
		return nil, badSettings(ignore.origin+" is not supported", nil, "remove it, or remove "+configured.origin)
	case configured.isSet():
		return parseEndpoint(configured)
	case fips.isTrue() && region == "":
		return nil, badSettings(fips.origin+" needs a region", nil, "set AWS_REGION")
	case fips.isTrue():
		host = "s3-fips" + stack + region + ".amazonaws.com"
	case strings.HasPrefix(region, "eusc-"): // minio-go does not know the European Sovereign Cloud
		host = "s3" + stack + region + ".amazonaws.eu"
	}
	return &url.URL{Scheme: "https", Host: host}, nil
}

// bucketLookup says whether a request has the bucket in its host name or in its path.
func bucketLookup(style setting, endpoint *url.URL) (minio.BucketLookupType, error) {
	switch style.value {
	case "", "auto":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if _, err := netip.ParseAddr(endpoint.Hostname()); err == nil { // an address has no subdomains
			return minio.BucketLookupPath, nil
		}
		return minio.BucketLookupDNS, nil
	}
	return 0, badSettings(style.origin+" must be auto, path or virtual", nil)
}

// namesOnlyServer reports whether a URL has the form http(s)://host[:port].
func namesOnlyServer(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasOtherParts := u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != ""
	return isHTTP && u.Host != "" && !hasOtherParts
}

func parseEndpoint(text setting) (*url.URL, error) {
	u, err := url.Parse(text.value)
	if err != nil || !namesOnlyServer(u) {
		return nil, badSettings("the S3 endpoint must have the form https://host[:port] ("+text.origin+")", nil,
			"the bucket belongs in the location, and the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	return u, nil
}

// readCABundle returns nil, the system's CAs, if path is not set.
func readCABundle(path setting) (*x509.CertPool, error) {
	if !path.isSet() {
		return nil, nil
	}
	pem, err := smallfile.ReadText(path.value)
	if err != nil {
		return nil, badSettings("cannot read "+path.origin, err)
	}
	roots, err := x509.SystemCertPool() // the token service may have a public certificate
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(pem) {
		return nil, badSettings(path.value+" contains no PEM certificate ("+path.origin+")", nil)
	}
	return roots, nil
}
