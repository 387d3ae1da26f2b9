/* The memory layout of the startup code: two segments from START_ADDRESS on, which link.ts defines. Linux on arm64
   has pages of up to 64 KiB, and segments with different permissions must not share a page. */
PHDRS {
    code PT_LOAD FLAGS(5); /* read and execute */
    data PT_LOAD FLAGS(6); /* read and write */
}

SECTIONS {
    . = START_ADDRESS;
    .text : { *(.text*) *(.rodata*) } :code
    .embedded : { *(.embedded) } :code

    . = ALIGN(64K);
    .data : { *(.data*) *(.got*) *(.bss*) } :data

    /DISCARD/ : { *(.note*) *(.eh_frame*) *(.sframe) *(.comment) }
}
