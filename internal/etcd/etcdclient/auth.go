package etcdclient

import (
	"context"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// Root is the name of etcd's administrative user, and of its role.
const Root = "root"

// ErrWrongPassword is the cause of a login that fails on the user's name or password.
var ErrWrongPassword = rpctypes.ErrAuthFailed

// Login checks a password, which needs a quorum. While authentication is off, etcd checks no
// password, and the result is false without an error.
func (c *Client) Login(ctx context.Context, user, password string) (enabled bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	_, err := c.v3.Authenticate(ctx, user, password)
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, rpctypes.ErrAuthNotEnabled):
		return false, nil
	case rpctypes.ErrorDesc(err) == noPasswordUser:
		err = ErrWrongPassword
	}
	return false, diagnosedFailure(ctx, c.atEndpoints("log in as "+user), err, c.endpoints, c.access)
}

// noPasswordUser is etcd's error for a user that logs in only by certificate. rpctypes lacks it.
const noPasswordUser = "auth: authentication failed, password was given for no password user"

// AddRoot creates the user root. If root exists, its password is kept and the result is false.
func (c *Client) AddRoot(ctx context.Context, password string) (created bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	_, err := c.v3.UserAdd(ctx, Root, password)
	if errors.Is(err, rpctypes.ErrUserAlreadyExist) {
		return false, nil
	}
	return err == nil, failure(c.atEndpoints("add the user root"), err)
}

// EnableAuth gives the user root its role and turns authentication on. It may be repeated after a failure.
func (c *Client) EnableAuth(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	if _, err := c.v3.RoleAdd(ctx, Root); err != nil && !errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
		return failure(c.atEndpoints("add the role root"), err)
	}
	if _, err := c.v3.UserGrantRole(ctx, Root, Root); err != nil {
		return failure(c.atEndpoints("grant the role root"), err)
	}
	_, err := c.v3.AuthEnable(ctx)
	return failure(c.atEndpoints("enable authentication"), err)
}

// AnySnapshot is Snapshot from whichever endpoint answers.
func (c *Client) AnySnapshot(ctx context.Context) (io.ReadCloser, error) {
	resp, err := c.v3.SnapshotWithVersion(ctx)
	if err != nil {
		return nil, failure(c.atEndpoints("read the database"), err)
	}
	return resp.Snapshot, nil
}

// authInterceptor runs inside the client library's retries, for every request.
//
// A login may take as long as any request, but only once there is a connection. Otherwise each
// member that is down would cost CallTime. And before etcd 3.6, the maintenance service reports an
// outdated token in words that the library does not know, so that it would not log in again.
func authInterceptor(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	if method == "/etcdserverpb.Auth/Authenticate" {
		if err := awaitConnection(ctx, conn); err != nil {
			return err
		}
	}
	err := invoke(ctx, method, req, reply, conn, opts...)
	if errors.Is(etcdError(err), rpctypes.ErrInvalidAuthToken) {
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return err
}

// awaitConnection waits at most DialTime until one endpoint is connected.
func awaitConnection(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if !conn.WaitForStateChange(ctx, state) {
			return ctx.Err()
		}
	}
	return nil
}
