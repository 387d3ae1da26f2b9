/** The kinds of version in an xl.meta, by the numbers that MinIO stores. Source: docs/internals/format.md §5.3. */

/** `legacy` is an object that MinIO wrote before it introduced xl.meta. */
export const VERSION_TYPE = { object: 1, deleteMarker: 2, legacy: 3 } as const;

export type VersionType = (typeof VERSION_TYPE)[keyof typeof VERSION_TYPE];
