//go:build !unix

package archive

import "os"

func (d *Dir) keepOwner(*os.File) error { return nil }
