/* name-services.c — makes the embedded glibc ignore /etc/nsswitch.conf. The modules that the file names, such as
   libnss_systemd.so.2, were built for the machine's own glibc. "files" and "dns" are built in since glibc 2.34. */
#include <nss.h>

__attribute__((constructor)) static void use_built_in_services(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("services", "files");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
    __nss_configure_lookup("initgroups", "files");
}
