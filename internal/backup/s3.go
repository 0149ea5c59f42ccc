package backup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
)

// bucket is a Store in S3.
type bucket struct {
	at     Location
	client func() (*minio.Core, error)
}

func newBucket(at Location, o S3Options) *bucket {
	return &bucket{at: at, client: sync.OnceValues(o.connect)}
}

func (b *bucket) Location() Location { return b.at }

func (b *bucket) List(ctx context.Context) ([]Entry, error) {
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	var files []Entry
	prefix := b.at.key("")
	for object := range client.ListObjectsIter(ctx, b.at.Bucket, minio.ListObjectsOptions{Prefix: prefix, FetchOwner: new(false)}) {
		if object.Err != nil {
			return nil, b.failure(ctx, "list", b.at.String(), object.Err)
		}
		if name, ok := strings.CutPrefix(object.Key, prefix); ok && isListed(name) {
			files = append(files, Entry{Name: name, Size: object.Size, Modified: object.LastModified, Version: object.ETag})
		}
	}
	if err = ctx.Err(); err != nil { // the iterator then ends between two pages without an error
		return nil, b.failure(ctx, "list", b.at.String(), err)
	}
	sortByName(files)
	return slices.CompactFunc(files, func(a, b Entry) bool { return a.Name == b.Name }), nil
}

func (b *bucket) Stat(ctx context.Context, name string) (Entry, error) {
	client, err := b.client()
	if err != nil {
		return Entry{}, err
	}
	object, err := client.StatObject(ctx, b.at.Bucket, b.at.key(name), minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return Entry{}, missing("object", b.at.Join(name))
	}
	if err != nil {
		return Entry{}, b.failure(ctx, "read", b.at.Join(name), err)
	}
	return Entry{Name: name, Size: object.Size, Modified: object.LastModified, Version: object.ETag}, nil
}

func (b *bucket) Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	if offset >= file.Size { // S3 has no empty range
		return http.NoBody, nil
	}
	var options minio.GetObjectOptions
	if offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	if file.Version != "" {
		options.Set("If-Match", `"`+file.Version+`"`)
	}
	place := b.at.Join(file.Name)
	body, object, header, err := client.GetObject(ctx, b.at.Bucket, b.at.key(file.Name), options)
	switch response := minio.ToErrorResponse(err); {
	case response.Code == minio.NoSuchKey, response.StatusCode == http.StatusPreconditionFailed,
		response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return nil, changed(place)
	case err != nil:
		return nil, b.failure(ctx, "read", place, err)
	case file.Version != "" && object.ETag != file.Version: // not every server knows If-Match
		err = changed(place)
	case offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset)):
		err = rejected("resume the download of", place, errors.New("the server ignored the Range header"))
	default:
		return &download{ReadCloser: body, left: file.Size - offset, failure: func(err error) error {
			return b.failure(ctx, "read", place, err)
		}}, nil
	}
	_ = body.Close() // it is not read
	return nil, err
}

// download is the body of an object. It returns io.EOF only at the end of the object.
type download struct {
	io.ReadCloser
	left    int64
	failure func(error) error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.left -= int64(n)
	switch {
	case err == nil:
		return n, nil
	case d.left == 0:
		return n, io.EOF
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return n, d.failure(err)
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	client, err := b.client()
	if err != nil {
		return err
	}
	err = client.RemoveObject(ctx, b.at.Bucket, b.at.key(name), minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return b.failure(ctx, "delete", b.at.Join(name), err)
}

// failure classifies an error of the S3 client. It returns nil for nil.
func (b *bucket) failure(ctx context.Context, action, place string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Cause(ctx)
	}
	var e *exit.Error
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		e = b.responseFailure(action, place, response)
	} else {
		e = requestFailure(action, place, err)
	}
	if client, err := b.client(); err == nil {
		e.Details = append(e.Details, exit.Detail("endpoint", client.EndpointURL().String()))
	}
	return e
}

// responseFailure classifies an error response of the S3 server.
func (b *bucket) responseFailure(action, place string, r minio.ErrorResponse) *exit.Error {
	err := fmt.Errorf("%s: %.200s", r.Code, strings.Join(strings.Fields(r.Error()), " ")) // a proxy sends a whole page
	switch r.Code {
	case minio.NoSuchBucket:
		return missing("bucket", b.at.Bucket, "check the name and AWS_ENDPOINT_URL, or create the bucket")
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		return denied(action, place, err, "check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN")
	case "InvalidObjectState":
		return archived(place, err)
	case "RequestTimeTooSkewed": // the clock may not be set yet
		e := unavailable(action, place, err)
		e.Hints = []string{"set the clock of this host"}
		return e
	case "QuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded":
		return full(place, err)
	case "RequestTimeout", "BadDigest", "IncompleteBody", "InternalError", "SlowDown", "NoSuchUpload", "OperationAborted":
		return unavailable(action, place, err)
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion":
		if r.Region != "" {
			return rejected(action, place, err, "set AWS_REGION="+r.Region)
		}
	}
	switch code := r.StatusCode; {
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		return denied(action, place, err, "check the credentials and the policy of the bucket")
	case code == http.StatusInsufficientStorage:
		return full(place, err)
	case code >= 500 && code != http.StatusNotImplemented, code == http.StatusRequestTimeout, code == http.StatusTooManyRequests:
		return unavailable(action, place, err)
	}
	return rejected(action, place, err)
}

// requestFailure classifies a request that was not sent or got no valid response.
func requestFailure(action, place string, err error) *exit.Error {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	expired := isInvalid && invalid.Reason == x509.Expired // this host's clock may not be set yet
	sts, isSTS := errors.AsType[credentials.ErrorResponse](err)
	switch {
	case isA[*tls.CertificateVerificationError](err) && !expired:
		return &exit.Error{
			Status: exit.Config, Reason: "backup-certificate", Msg: "the S3 server of " + place + " is not trusted", Err: hosturl.Cause(err),
			Hints: []string{"if the server has a certificate from your own CA, set AWS_CA_BUNDLE to the CA's certificate"},
		}
	case errors.Is(err, http.ErrSchemeMismatch), errors.Is(err, errNoListing):
		return rejected(action, place, hosturl.Cause(err), "check the scheme and the port in AWS_ENDPOINT_URL")
	case isSTS && slices.Contains([]string{"AccessDenied", "InvalidIdentityToken", "IDPRejectedClaim", "ValidationError"}, sts.STSError.Code):
		return denied(action, place, err, "check AWS_ROLE_ARN and the trust policy of the role")
	case isA[*fs.PathError](err):
		return badSettings("cannot read the credentials for S3", err)
	}
	return unavailable(action, place, hosturl.Cause(err))
}

// rejected is a failure that is neither about permissions nor temporary.
func rejected(action, place string, err error, hints ...string) *exit.Error {
	return &exit.Error{Status: exit.Config, Reason: "backup-rejected", Msg: "cannot " + action + " " + place, Err: err, Hints: hints}
}
