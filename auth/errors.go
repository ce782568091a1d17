package auth

import "errors"

// These are the errors that clients of etcd know, word for word, because clients recognise them by their text.
var (
	// ErrRootUserNotExist: Enable without a user root.
	ErrRootUserNotExist = errors.New("etcdserver: root user does not exist")
	// ErrRootRoleNotExist: Enable while user root does not have role root.
	ErrRootRoleNotExist = errors.New("etcdserver: root user does not have root role")
	// ErrUserAlreadyExist: UserAdd with a name that is in use.
	ErrUserAlreadyExist = errors.New("etcdserver: user name already exists")
	// ErrUserEmpty: UserAdd without a name, or a request of nobody while authentication is on.
	ErrUserEmpty = errors.New("etcdserver: user name is empty")
	// ErrUserNotFound: there is no such user.
	ErrUserNotFound = errors.New("etcdserver: user name not found")
	// ErrRoleAlreadyExist: RoleAdd with a name that is in use.
	ErrRoleAlreadyExist = errors.New("etcdserver: role name already exists")
	// ErrRoleNotFound: there is no such role.
	ErrRoleNotFound = errors.New("etcdserver: role name not found")
	// ErrRoleEmpty: RoleAdd without a name.
	ErrRoleEmpty = errors.New("etcdserver: role name is empty")
	// ErrPermissionDenied: the caller may not do that.
	ErrPermissionDenied = errors.New("etcdserver: permission denied")
	// ErrRoleNotGranted: UserRevokeRole of a role that the user does not have.
	ErrRoleNotGranted = errors.New("etcdserver: role is not granted to the user")
	// ErrPermissionNotGranted: RoleRevokePermission of a range that the role does not have.
	ErrPermissionNotGranted = errors.New("etcdserver: permission is not granted to the role")
	// ErrInvalidAuthMgmt: root would lose its rights while authentication is on, or a permission makes no sense.
	ErrInvalidAuthMgmt = errors.New("etcdserver: invalid auth management")
	// ErrAuthOldRevision: the user has another password since the caller proved to be this user, or was deleted. The
	// caller authenticates again.
	ErrAuthOldRevision = errors.New("etcdserver: revision of auth store is old")
)

// These are the errors of a server alone. State does not return them.
var (
	// ErrPermissionNotGiven: a request to grant a permission that has none.
	ErrPermissionNotGiven = errors.New("etcdserver: permission not given")
	// ErrAuthFailed: there is no such user, or the password is wrong.
	ErrAuthFailed = errors.New("etcdserver: authentication failed, invalid user ID or password")
	// ErrAuthNotEnabled: a password was sent while authentication is off.
	ErrAuthNotEnabled = errors.New("etcdserver: authentication is not enabled")
	// ErrInvalidAuthToken: the token is unknown or has expired.
	ErrInvalidAuthToken = errors.New("etcdserver: invalid auth token")
)

// These are errors that etcd does not have.
var (
	// ErrInvalidName: a name of a user or role that is longer than 32768 bytes, or no UTF-8.
	ErrInvalidName = errors.New("auth: a name is longer than 32768 bytes or is not valid UTF-8")
	// ErrInvalidChange: a Change without a known Op.
	ErrInvalidChange = errors.New("auth: unknown change")
	// ErrFull: users and roles take 64 MiB. Delete some.
	ErrFull = errors.New("auth: users and roles have reached the limit of 64 MiB")
)
