package oserr

import "syscall"

// NotDir says that a path leads through a file, or names a file where a directory is needed. On Windows,
// syscall.ENOTDIR is the error for a missing directory, and matches fs.ErrNotExist.
const NotDir = syscall.Errno(267) // ERROR_DIRECTORY

var equivalents = map[syscall.Errno][]syscall.Errno{
	syscall.EADDRINUSE:    {10048},             // WSAEADDRINUSE
	syscall.EADDRNOTAVAIL: {10049},             // WSAEADDRNOTAVAIL
	syscall.EBADMSG:       {323, 1392, 1393},   // ERROR_DATA_CHECKSUM_ERROR, ERROR_FILE_CORRUPT, ERROR_DISK_CORRUPT
	syscall.ECONNREFUSED:  {1225, 10061},       // ERROR_CONNECTION_REFUSED, WSAECONNREFUSED
	syscall.ECONNRESET:    {64, 10053, 10054},  // ERROR_NETNAME_DELETED, WSAECONNABORTED, WSAECONNRESET
	syscall.EDQUOT:        {1295},              // ERROR_DISK_QUOTA_EXCEEDED
	syscall.EFBIG:         {223},               // ERROR_FILE_TOO_LARGE
	syscall.EIO:           {23, 27, 483, 1117}, // ERROR_CRC, _SECTOR_NOT_FOUND, _DEVICE_HARDWARE_ERROR, _IO_DEVICE
	syscall.ELOOP:         {1921},              // ERROR_CANT_RESOLVE_FILENAME
	syscall.EMFILE:        {4, 10024},          // ERROR_TOO_MANY_OPEN_FILES, WSAEMFILE
	syscall.ENAMETOOLONG:  {123, 206},          // ERROR_INVALID_NAME, ERROR_FILENAME_EXCED_RANGE
	syscall.ENOSPC:        {39, 112},           // ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL
	syscall.ENOTCONN:      {10057},             // WSAENOTCONN
	syscall.EPIPE:         {109, 232},          // ERROR_BROKEN_PIPE, ERROR_NO_DATA
	syscall.EROFS:         {19},                // ERROR_WRITE_PROTECT
	syscall.EXDEV:         {17},                // ERROR_NOT_SAME_DEVICE
}
