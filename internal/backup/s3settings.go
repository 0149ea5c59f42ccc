package backup

import (
	"cmp"
	"crypto/x509"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/etcdinit/etcdinit/internal/smallfile"
)

const (
	// credentialsTime limits one request for temporary credentials.
	credentialsTime = 20 * time.Second
	// awsEndpoint is the default. minio-go replaces its host by that of the bucket's region.
	awsEndpoint = "https://s3.amazonaws.com"
)

// S3Options say how to reach S3. All other settings are AWS's variables and files.
type S3Options struct {
	// Getenv reads the environment of this process. nil is an empty environment.
	Getenv func(name string) string
	// InstanceRole allows asking the instance metadata service if there are no other credentials.
	InstanceRole bool
	// Stall is how long a connection may transfer nothing. 0 is the default, 30 seconds.
	Stall time.Duration
	// Attempts is how often a request is sent before its failure is returned. 0 is the default, 10.
	Attempts int
}

// env returns the first of the variables that is set. The value of a Kubernetes Secret often ends
// in a newline.
func (o S3Options) env(names ...string) string {
	if o.Getenv == nil {
		return ""
	}
	for _, name := range names {
		if value := strings.TrimSpace(o.Getenv(name)); value != "" {
			return value
		}
	}
	return ""
}

// connect makes a client. It sends no request.
func (o S3Options) connect() (*minio.Core, error) {
	profile, err := o.readProfile()
	if err != nil {
		return nil, err
	}
	endpoint, err := parseEndpoint(cmp.Or(o.env("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"), profile["endpoint_url"], awsEndpoint))
	if err != nil {
		return nil, err
	}
	roots, err := readCABundle(cmp.Or(o.env("AWS_CA_BUNDLE"), profile["ca_bundle"]))
	if err != nil {
		return nil, err
	}
	region := cmp.Or(o.env("AWS_REGION", "AWS_DEFAULT_REGION"), profile["region"]) // "": the client asks the server
	transport := newTransport(roots, cmp.Or(o.Stall, defaultStall))
	provider, err := o.credentials(profile, region, transport)
	if err != nil {
		return nil, err
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: credentials.New(provider), Secure: endpoint.Scheme == "https", Region: region, Transport: listingCheck{transport},
		MaxRetries: o.Attempts,
	})
	if err != nil {
		return nil, badSettings("the S3 endpoint cannot be used (AWS_ENDPOINT_URL)", err)
	}
	return client, nil
}

func parseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" ||
		strings.Trim(u.Path, "/") != "" {
		return nil, badSettings("the S3 endpoint must have the form https://host[:port] (AWS_ENDPOINT_URL)", nil,
			"the bucket belongs in the location, and the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	return u, nil
}

// readCABundle returns nil, the system's CAs, if path is "".
func readCABundle(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	pem, err := smallfile.Read(path)
	if err != nil {
		return nil, badSettings("cannot read AWS_CA_BUNDLE", err)
	}
	roots, err := x509.SystemCertPool() // the token service may have a public certificate
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM([]byte(strings.TrimPrefix(string(pem), "\ufeff"))) {
		return nil, badSettings("AWS_CA_BUNDLE "+path+" contains no PEM certificate", nil)
	}
	return roots, nil
}

func (o S3Options) profileName() string { return cmp.Or(o.env("AWS_PROFILE"), "default") }

// readProfile returns the settings of the profile in AWS's two files. minio-go reads only the
// credentials there, not the region, the endpoint or the CA.
func (o S3Options) readProfile() (map[string]string, error) {
	name, settings := o.profileName(), map[string]string{}
	for _, file := range []struct{ variable, base string }{{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}} {
		path := o.env(file.variable)
		optional := path == ""
		if optional && o.env("HOME") != "" {
			path = filepath.Join(o.env("HOME"), ".aws", file.base)
		}
		text, err := smallfile.Read(path)
		if errors.Is(err, fs.ErrNotExist) || optional && errors.Is(err, fs.ErrPermission) { // as with systemd's ProtectHome=
			continue
		}
		if err != nil {
			return nil, badSettings("cannot read AWS's "+file.base+" file", err)
		}
		parsed, err := ini.Load(text)
		if err != nil { // it quotes the line, which may be a key
			return nil, badSettings(path+" is not a valid AWS "+file.base+" file", nil, "each line must be [section] or name = value")
		}
		for _, section := range []string{name, "profile " + name} {
			maps.Copy(settings, parsed.Section(section).KeysHash())
		}
	}
	if len(settings) == 0 && name != "default" {
		return nil, badSettings("AWS's config and credentials files have no profile "+name+" (AWS_PROFILE)", nil)
	}
	return settings, nil
}

// credentials chooses the first source that is configured, in the order of AWS's SDKs. If that
// source fails, no other is tried. minio-go's own chain would hide the error, and go on to the
// metadata service or to anonymous requests.
func (o S3Options) credentials(profile map[string]string, region string, transport *http.Transport) (credentials.Provider, error) {
	id, secret := o.env("AWS_ACCESS_KEY_ID"), o.env("AWS_SECRET_ACCESS_KEY")
	direct := transport.Clone()
	direct.Proxy = nil // the services for containers and instances are link-local
	role := &credentials.IAM{Region: region, Client: &http.Client{Transport: direct, Timeout: credentialsTime}}
	switch {
	case id != "" && secret != "":
		return &credentials.Static{Value: credentials.Value{
			AccessKeyID: id, SecretAccessKey: secret, SessionToken: o.env("AWS_SESSION_TOKEN"), SignerType: credentials.SignatureV4,
		}}, nil
	case id != "" || secret != "":
		return nil, badSettings("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set", nil)
	case o.env("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role.Client.Transport, role.Endpoint = transport, o.env("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL")
		role.EKSIdentity.TokenFile, role.EKSIdentity.RoleARN = o.env("AWS_WEB_IDENTITY_TOKEN_FILE"), o.env("AWS_ROLE_ARN")
		return role, nil
	case profile["role_arn"] != "":
		return nil, badSettings("the AWS profile "+o.profileName()+" has a role_arn, which is not supported", nil,
			"use credential_process in the profile, or set AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN")
	case cmp.Or(profile["aws_access_key_id"], profile["credential_process"], profile["sso_role_name"]) != "":
		return &credentials.FileAWSCredentials{Profile: o.profileName()}, nil
	case o.env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		role.Container.CredentialsRelativeURI = o.env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
		role.Container.CredentialsFullURI = o.env("AWS_CONTAINER_CREDENTIALS_FULL_URI")
		return role, nil
	case o.InstanceRole:
		role.Endpoint = strings.TrimSuffix(o.env("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		return role, nil
	}
	return nil, badSettings("no credentials for S3", nil,
		"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE", "to use the role of this EC2 instance, set --s3-instance-role")
}
