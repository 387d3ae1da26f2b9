/* unrelated-children.h — a hint for the file system's placement of folders. Internal. */
#pragma once

/* Returns an errno, 0 for success; ENOTSUP where the file system has no such hint. */
int mark_children_unrelated(const char *path);
