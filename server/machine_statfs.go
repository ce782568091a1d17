//go:build darwin || linux

package server

import "syscall"

// measureDisk says how much room this process has on the disk of a folder.
func measureDisk(folder string) (diskSpace, error) {
	var at syscall.Statfs_t
	if err := syscall.Statfs(folder, &at); err != nil {
		return diskSpace{}, err
	}
	return spaceOf(&at), nil
}

func spaceOf(at *syscall.Statfs_t) diskSpace {
	size := blockBytes(at)
	return diskSpace{free: int64(at.Bavail) * size, total: int64(at.Blocks) * size}
}
