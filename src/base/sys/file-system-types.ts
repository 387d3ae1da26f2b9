/** The types of file systems as statfs(2) reports them. Source: linux/magic.h and the headers of the file systems. */

/**
 * The file systems on which a lock excludes every other process, and syncfs makes every change durable: ext2 to ext4,
 * xfs, btrfs, tmpfs, f2fs, zfs, overlayfs, bcachefs and jfs.
 */
export const LOCAL_TYPES: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0xf2f52010, 0x2fc12fc1, 0x794c7630, 0xca451a4e, 0x3153464a,
]);

export const FUSE_TYPE = 0x65735546;
