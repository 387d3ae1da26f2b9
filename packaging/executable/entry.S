/* entry.S — the entry points of the startup code, and its system calls. link.ts defines BUN_ENTRY and IS_STATIC.

   An entry point is not a function. The stack pointer points at argc, and one register (rdx or x0) holds the dynamic
   linker's exit handler. Both must reach Bun unchanged. Source: the System V ABI, "Process Initialization". */

#if IS_STATIC
#define BEFORE_BUN finish_loading
#else
#define BEFORE_BUN check_machine
#endif

    .text
    .globl enter_from_kernel, enter_from_linker, system_call

#ifdef __x86_64__

#if IS_STATIC
enter_from_kernel:
    mov %rsp, %rdi
    call prepare_loading
    xor %edx, %edx
    jmp *%rax
#endif

enter_from_linker:
    mov %rdx, %rbx
    mov %rsp, %rdi
    call BEFORE_BUN
    mov %rbx, %rdx
    mov $(BUN_ENTRY), %rax
    jmp *%rax

system_call:
    mov %rdi, %rax
    mov %rsi, %rdi
    mov %rdx, %rsi
    mov %rcx, %rdx
    mov %r8, %r10
    mov %r9, %r8
    mov 8(%rsp), %r9
    syscall
    ret

#else

#if IS_STATIC
enter_from_kernel:
    mov x0, sp
    bl prepare_loading
    mov x16, x0
    mov x0, 0
    br x16
#endif

enter_from_linker:
    mov x19, x0
    mov x0, sp
    bl BEFORE_BUN
    mov x0, x19
    ldr x16, =BUN_ENTRY
    br x16

system_call:
    mov x8, x0
    mov x0, x1
    mov x1, x2
    mov x2, x3
    mov x3, x4
    mov x4, x5
    mov x5, x6
    svc 0
    ret

#endif
