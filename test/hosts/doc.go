// Package hosts runs the deb under systemd, on Debian machines in namespaces. A user with sudo follows the pages on installing,
// deploying, securing and upgrading word for word. Only `make hosts` runs those tests.
//
// run.sh builds the packages, and keeps a Debian from debootstrap and the packages of 0.7.0 and 0.10.0 in the user's cache. boot.sh starts one
// machine on an overlay of that Debian. Each machine has its own cgroup, and read-only /sys and /proc/sys. The test itself runs in
// namespaces, so its networks, mounts and processes end with it, even if it is killed.
//
// Two other kinds of hosts are imitated here: `make arm64` runs one test under qemu-user, and `make macos-files` uses macos.sh.
package hosts
