package precheck

import (
	"errors"
	"os"
	"os/user"
	"strconv"
	"syscall"
)

// asOwnerOf calls do with the permissions of a file's owner if this process is root's, for which every file would look
// accessible. That affects all goroutines.
func asOwnerOf(path string, do func(user string)) error {
	var file syscall.Stat_t
	err := syscall.Stat(path, &file)
	if err != nil || os.Geteuid() != 0 || file.Uid == 0 {
		name, _ := lookUpUser(os.Geteuid())
		do(name)
		return nil
	}
	ownGroup := os.Getegid()
	ownGroups, err := os.Getgroups()
	if err != nil {
		return err
	}
	name, groups := lookUpUser(int(file.Uid))
	err = errors.Join(syscall.Setgroups(groups), syscall.Setegid(int(file.Gid)), syscall.Seteuid(int(file.Uid)))
	if err == nil {
		do(name + " (the owner of etcd's db)")
	}
	return errors.Join(err, syscall.Seteuid(0), syscall.Setegid(ownGroup), syscall.Setgroups(ownGroups))
}

// lookUpUser also accepts an ID without an account, as containers have.
func lookUpUser(id int) (name string, groups []int) {
	account, err := user.LookupId(strconv.Itoa(id))
	if err != nil {
		return "user " + strconv.Itoa(id), nil
	}
	ids, _ := account.GroupIds()
	for _, text := range ids {
		if group, err := strconv.Atoi(text); err == nil {
			groups = append(groups, group)
		}
	}
	return "user " + account.Username, groups
}

// checkAccess asks the kernel, which also knows of ACLs and read-only mounts.
func checkAccess(path string, mode uint32) error {
	const atFDCWD, atEAccess = -100, 0x200 // package syscall does not export them
	return syscall.Faccessat(atFDCWD, path, mode, atEAccess)
}

func freeBytes(dir string) (_ uint64, ok bool) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return s.Bavail * uint64(s.Frsize), err == nil && s.Blocks > 0
}
