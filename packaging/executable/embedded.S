/* embedded.S — the data that load-glibc.c declares. link.ts puts the included files into the current directory. */

/* Includes a file, and adds a `struct embedded_file` to the table. */
.macro embed name
    .pushsection .embedded, "a"
    .balign 16
1:  .incbin "\name"
2:  .popsection
    .quad 1b, 2b - 1b
.endm

    .data
    .globl embedded_files, original_header

    .balign 16
embedded_files:
    embed "ld.so"
    embed "libc.so.6"
    embed "libm.so.6"
    embed "libdl.so.2"
    embed "libpthread.so.0"
    embed "name-services.so"

    .balign 16
original_header:
    .incbin "headers"
