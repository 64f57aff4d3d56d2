# Adds the system calls of Chromium's sandbox to the seccomp profile of a container engine. See docs/operations/install.md.
["chroot", "clone", "unshare"] as $calls
| .syscalls |= map(.names -= $calls | select(.names != [])) + [{names: $calls, action: "SCMP_ACT_ALLOW"}]
