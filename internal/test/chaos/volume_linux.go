package chaos

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"
)

// The request and the flag that stop an ext4 file system without flushing its data or its journal.
const (
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// A volume is an ext4 file system on an image in memory, which holds only what has been written back.
type volume struct {
	dir   string
	image *os.File
}

// mountVolume mounts an empty volume over the disk at dir. Unmounting that disk removes both.
func mountVolume(dir string) (*volume, error) {
	image, err := newImage()
	if err != nil {
		return nil, err
	}
	v := &volume{dir: dir, image: image}
	if err := command("mkfs.ext4", "-q", "-m0", "-b4096", v.imagePath()); err != nil {
		return nil, errors.Join(err, v.close())
	}
	if err := v.mount(); err != nil {
		return nil, errors.Join(err, v.close())
	}
	return v, errors.Join(os.Remove(dir+"/lost+found"), os.Chmod(dir, 0o700), syncDir(dir))
}

func newImage() (*os.File, error) {
	fd, err := unix.MemfdCreate("image", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	image := os.NewFile(uintptr(fd), "image")
	return image, image.Truncate(diskBytes)
}

func (v *volume) imagePath() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), v.image.Fd()) }

func (v *volume) mount() error {
	return command("mount", "--no-canonicalize", "-t", "ext4", "-o", "loop", v.imagePath(), v.dir)
}

func (v *volume) close() error { return v.image.Close() }

// cutPower discards the page cache and mounts what had reached the image. It mounts a copy, because
// the stopped file system lives on in the mount namespaces of other servers.
func (v *volume) cutPower() error {
	err := stopFileSystem(v.dir)
	if err != nil {
		return fmt.Errorf("stopping the file system at %s: %w", v.dir, err)
	}
	old := v.image
	defer old.Close()
	if v.image, err = newImage(); err != nil {
		return err
	}
	if _, err := io.Copy(v.image, io.NewSectionReader(old, 0, diskBytes)); err != nil {
		return err
	}
	if err := unix.Unmount(v.dir, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount %s: %w", v.dir, err)
	}
	return v.mount()
}

func stopFileSystem(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.IoctlSetPointerInt(int(file.Fd()), ext4Shutdown, ext4NoLogFlush)
}

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

// noVolumes returns why this machine cannot mount a volume, or "".
func noVolumes() string {
	if os.Geteuid() != 0 {
		return "not root"
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		return "no mkfs.ext4"
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		return "no loop devices"
	}
	return ""
}
