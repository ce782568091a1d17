package auth

import "errors"

// These errors have etcd's exact texts, because clients recognize them by text.
var (
	// ErrRootUserNotExist: Enable without a user root.
	ErrRootUserNotExist = errors.New("etcdserver: root user does not exist")
	// ErrRootRoleNotExist: Enable while user root does not have role root.
	ErrRootRoleNotExist = errors.New("etcdserver: root user does not have root role")
	// ErrUserAlreadyExist: UserAdd with a name that is in use.
	ErrUserAlreadyExist = errors.New("etcdserver: user name already exists")
	// ErrUserEmpty: UserAdd without a name, or an unauthenticated request while authentication is enabled.
	ErrUserEmpty = errors.New("etcdserver: user name is empty")
	// ErrUserNotFound: there is no such user.
	ErrUserNotFound = errors.New("etcdserver: user name not found")
	// ErrRoleAlreadyExist: RoleAdd with a name that is in use.
	ErrRoleAlreadyExist = errors.New("etcdserver: role name already exists")
	// ErrRoleNotFound: there is no such role.
	ErrRoleNotFound = errors.New("etcdserver: role name not found")
	// ErrRoleEmpty: RoleAdd without a name.
	ErrRoleEmpty = errors.New("etcdserver: role name is empty")
	// ErrPermissionDenied: the caller does not have the required permission.
	ErrPermissionDenied = errors.New("etcdserver: permission denied")
	// ErrRoleNotGranted: UserRevokeRole of a role that the user does not have.
	ErrRoleNotGranted = errors.New("etcdserver: role is not granted to the user")
	// ErrPermissionNotGranted: RoleRevokePermission of a range that the role does not have.
	ErrPermissionNotGranted = errors.New("etcdserver: permission is not granted to the role")
	// ErrInvalidAuthMgmt: root would lose its rights while authentication is enabled, or a permission is invalid.
	ErrInvalidAuthMgmt = errors.New("etcdserver: invalid auth management")
	// ErrAuthOldRevision: the user was deleted, or its password changed, since the caller authenticated. The caller
	// must authenticate again.
	ErrAuthOldRevision = errors.New("etcdserver: revision of auth store is old")
)

// Only a server returns these errors. State does not.
var (
	// ErrPermissionNotGiven: a grant request that specifies no permission.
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
	// ErrInvalidName: a user or role name that is longer than 32768 bytes, or is not valid UTF-8.
	ErrInvalidName = errors.New("auth: a name is longer than 32768 bytes or is not valid UTF-8")
	// ErrInvalidChange: a Change without a known Op.
	ErrInvalidChange = errors.New("auth: unknown change")
	// ErrFull: users and roles have reached the size limit of 64 MiB. Delete some.
	ErrFull = errors.New("auth: users and roles have reached the limit of 64 MiB")
)
