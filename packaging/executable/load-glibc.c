/* load-glibc.c — starts Bun with the glibc that the static executable contains.

   Bun is a dynamically linked program. To start such a program, the kernel maps the program and the machine's dynamic
   linker (ld.so), describes the program in the auxiliary vector, and jumps to the dynamic linker. link.ts has removed
   the headers that ask the kernel for a dynamic linker, so the kernel only maps Bun. This file does the rest:

   1. prepare_loading copies the embedded libraries into memory files, because the dynamic linker loads only files.
      It then maps the embedded dynamic linker, and describes Bun as a program that depends on the memory files.
   2. The dynamic linker loads the libraries, and resolves Bun's symbols as usual.
   3. finish_loading cleans up, and entry.S jumps to Bun.

   No other program is executed, so /proc/self/exe, the arguments and the process name are those of any executable.
   Worker processes, restarts and the name `mc` rely on that. Sources: elf(5), ld.so(8) and getauxval(3). */
#include "start.h"
#include <elf.h>
#include <linux/mman.h>
#include <stddef.h>

/* The files of embedded.S: first the dynamic linker, then the libraries. */
enum { LINKER = 0, FIRST_LIBRARY = 1, FILE_COUNT = 6 };

/* Replaces the "L" of an LD_ variable while the dynamic linker runs. */
enum { HIDDEN = 1 };

struct embedded_file {
    const char *bytes;
    long size;
};

/* The stack of a new process. A null pointer ends the arguments. The environment and the auxiliary vector follow. */
struct initial_stack {
    long argc;
    char *argv[];
};

extern const struct embedded_file embedded_files[FILE_COUNT];
/* A writable copy of Bun's ELF header and program headers, from before link.ts changed them. */
extern char original_header[];
extern void enter_from_linker(void);

static long descriptors[FILE_COUNT];
static char paths[FILE_COUNT][32];
/* link.ts defines DYNAMIC_BYTES, the size of Bun's own dynamic section. */
static Elf64_Dyn dynamic_section[FILE_COUNT + DYNAMIC_BYTES / sizeof(Elf64_Dyn)];

/* Returns the result of a system call that succeeded. Otherwise explains the error and exits. */
static long checked(long result) {
    if (result >= 0) return result;

    refuse_without_memory_files(result);
    refuse("cannot load the embedded C library; raise the limits on memory, open files and file size");
}

static char **environment_of(struct initial_stack *stack) {
    return stack->argv + stack->argc + 1;
}

/* Returns the address of a value in the auxiliary vector. */
static uint64_t *auxiliary_value(struct initial_stack *stack, uint64_t type) {
    char **variable = environment_of(stack);
    while (*variable != NULL) variable++;

    for (Elf64_auxv_t *entry = (Elf64_auxv_t *)(variable + 1); entry->a_type != AT_NULL; entry++) {
        if (entry->a_type == type) return &entry->a_un.a_val;
    }
    refuse("the kernel passed an incomplete auxiliary vector");
}

/* Returns the descriptor of a new memory file with the contents of `file`. */
static long create_memory_file(const struct embedded_file *file) {
    const long descriptor = checked(system_call(SYS_memfd_create, (long)"sherd-glibc", 0, 0, 0, 0, 0));

    long written = 0;
    while (written < file->size) {
        const char *rest = file->bytes + written;
        written += checked(system_call(SYS_write, descriptor, (long)rest, file->size - written, 0, 0, 0));
    }
    return descriptor;
}

/* Writes "/proc/self/fd/./DESCRIPTOR" to `path`. The dynamic linker identifies libraries by their paths, and the codec
   is later loaded from a descriptor that may have the same number. The dot keeps the two paths different. */
static void format_path(char *path, long descriptor) {
    for (const char *prefix = "/proc/self/fd/./"; *prefix != '\0'; prefix++) *path++ = *prefix;

    long divisor = 1;
    while (divisor * 10 <= descriptor) divisor *= 10;

    for (; divisor > 0; divisor /= 10) *path++ = (char)('0' + descriptor / divisor % 10);
    *path = '\0';
}

/* Changes the first letter of the LD_ variables. Renaming, unlike removing, can be undone for child processes. */
static void rename_linker_variables(struct initial_stack *stack, char from, char to) {
    for (char **variable = environment_of(stack); *variable != NULL; variable++) {
        char *name = *variable;
        if (name[0] == from && name[1] == 'D' && name[2] == '_') name[0] = to;
    }
}

/* Ignores LD_PRELOAD, LD_AUDIT, LD_LIBRARY_PATH and /etc/ld.so.preload, as every static executable does. The libraries
   that they name were built for the machine's own C library. */
static void ignore_machine_libraries(struct initial_stack *stack) {
    rename_linker_variables(stack, 'L', HIDDEN);

    /* No option disables the file, so turn its path in the dynamic linker's memory file into an empty string. link.ts
       defines the offset. */
    checked(system_call(SYS_pwrite64, descriptors[LINKER], (long)"", 1, PRELOAD_PATH_OFFSET, 0, 0));
}

static void map_linker_segment(const Elf64_Phdr *segment, long base, long page_size) {
    const long start = base + segment->p_vaddr;
    const long end = start + segment->p_filesz;
    const long padding = start % page_size;

    long protection = PROT_READ;
    if (segment->p_flags & PF_W) protection |= PROT_WRITE;
    if (segment->p_flags & PF_X) protection |= PROT_EXEC;

    checked(system_call(SYS_mmap, start - padding, segment->p_filesz + padding, protection, MAP_PRIVATE | MAP_FIXED,
                        descriptors[LINKER], segment->p_offset - padding));

    /* Zero-initialized variables (.bss) start in the last page, where the file has unrelated bytes. */
    if (segment->p_flags & PF_W) {
        for (long address = end; address % page_size != 0; address++) *(char *)address = 0;
    }
}

/* Maps the dynamic linker at an address that the kernel chooses, and returns that address. */
static long map_linker(const Elf64_Ehdr *linker, long page_size) {
    const Elf64_Phdr *segments = (const Elf64_Phdr *)((const char *)linker + linker->e_phoff);

    /* Loadable segments are sorted by address. */
    long size = 0;
    for (int i = 0; i < linker->e_phnum; i++) {
        if (segments[i].p_type == PT_LOAD) size = segments[i].p_vaddr + segments[i].p_memsz;
    }

    /* The dynamic linker allocates from the rest of its last page. Linux rounds up by itself, but qemu does not. */
    size = (size + page_size - 1) / page_size * page_size;

    /* This mapping reserves the whole range, and provides the remaining pages of .bss. */
    const long flags = MAP_PRIVATE | MAP_ANONYMOUS;
    const long base = checked(system_call(SYS_mmap, 0, size, PROT_READ | PROT_WRITE, flags, -1, 0));

    for (int i = 0; i < linker->e_phnum; i++) {
        if (segments[i].p_type == PT_LOAD) map_linker_segment(&segments[i], base, page_size);
    }
    return base;
}

/* Returns a copy of Bun's dynamic section that lists the memory files as the first dependencies. When the dynamic
   linker reaches Bun's own dependencies, such as libc.so.6, they are already loaded, so no directory is searched. */
static Elf64_Dyn *with_embedded_libraries(const Elf64_Dyn *original) {
    const Elf64_Dyn *string_table = original;
    while (string_table->d_tag != DT_STRTAB) string_table++;

    Elf64_Dyn *next = dynamic_section;
    for (int i = FIRST_LIBRARY; i < FILE_COUNT; i++) {
        /* A name is an offset from the start of the string table, and may lie beyond the table's end. */
        next->d_tag = DT_NEEDED;
        next->d_un.d_val = (uint64_t)paths[i] - string_table->d_un.d_ptr;
        next++;
    }

    for (const Elf64_Dyn *entry = original; entry->d_tag != DT_NULL; entry++) *next++ = *entry;
    next->d_tag = DT_NULL;
    return dynamic_section;
}

/* Presents Bun to the dynamic linker as a dynamically linked program. */
static void describe_program(struct initial_stack *stack) {
    const Elf64_Ehdr *header = (const Elf64_Ehdr *)original_header;
    Elf64_Phdr *segments = (Elf64_Phdr *)(original_header + header->e_phoff);

    for (int i = 0; i < header->e_phnum; i++) {
        Elf64_Phdr *segment = &segments[i];

        /* If PT_PHDR differed from AT_PHDR, the dynamic linker would conclude that all of Bun had been moved. */
        if (segment->p_type == PT_PHDR) segment->p_vaddr = (uint64_t)segments;

        if (segment->p_type == PT_DYNAMIC) {
            segment->p_vaddr = (uint64_t)with_embedded_libraries((const Elf64_Dyn *)segment->p_vaddr);
            segment->p_memsz = sizeof dynamic_section;
        }
    }

    *auxiliary_value(stack, AT_PHDR) = (uint64_t)segments;
    *auxiliary_value(stack, AT_ENTRY) = (uint64_t)enter_from_linker;
}

/* Runs first in the process. Returns the dynamic linker's entry point, or exits with an explanation. */
long prepare_loading(struct initial_stack *stack) {
    check_machine();

    for (int i = 0; i < FILE_COUNT; i++) {
        descriptors[i] = create_memory_file(&embedded_files[i]);
        format_path(paths[i], descriptors[i]);
    }

    ignore_machine_libraries(stack);
    describe_program(stack);

    const Elf64_Ehdr *linker = (const Elf64_Ehdr *)embedded_files[LINKER].bytes;
    const long base = map_linker(linker, *auxiliary_value(stack, AT_PAGESZ));
    *auxiliary_value(stack, AT_BASE) = base;
    return base + linker->e_entry;
}

/* Runs between the dynamic linker and Bun. The libraries stay mapped after their descriptors are closed. */
void finish_loading(struct initial_stack *stack) {
    rename_linker_variables(stack, HIDDEN, 'L');

    for (int i = 0; i < FILE_COUNT; i++) system_call(SYS_close, descriptors[i], 0, 0, 0, 0, 0);
}
