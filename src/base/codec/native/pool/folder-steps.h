/* folder-steps.h — the steps that list folders. task.h describes them. */
#pragma once
#include "task.h"

#include <stdbool.h>

/* True for "." and "..". */
bool is_dots(const char *name);

int read_directory(struct step *s);

/* The memory of STEP_GATHER_NAMES, which is zero at first. src/base/sys/name-window.ts reads it: change both together.

   It keeps the smallest names that fit. `text` has them as C strings, and the memory ends with a u32 for each, which is
   its offset in `text`. After the last step those are in the order of the names, and no name is there twice. */
struct name_window {
    uint32_t count, text_bytes;
    char ceiling[256]; /* names from this one on were left out; empty = none was */
    char text[];
};

int gather_names(int folder, struct step *s);
