# build.sh lays out the files, and defines sherd_version, sherd_glibc and sherd_tree.
Name: sherd
Version: %{sherd_version}
Release: 1
Summary: S3-compatible object storage on MinIO's drive format
License: Apache-2.0
AutoReqProv: no
Requires: glibc >= %{sherd_glibc}
Requires(pre): /usr/sbin/groupadd /usr/sbin/useradd
Recommends: ca-certificates

# The program is appended to Bun: stripping or splitting the file would destroy it.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none

%description
An object store in one executable. It starts on the drives of a MinIO
deployment, with MinIO's command line and settings, and writes the same
format, so that MinIO can be started on the drives again.

%install
cp -R %{sherd_tree}/. %{buildroot}

# The user stays after a removal, because the drives belong to it.
%pre
if ! getent passwd minio-user > /dev/null; then
  groupadd --system --force minio-user
  useradd --system --gid minio-user --home-dir /var/lib/sherd --no-create-home --shell /sbin/nologin minio-user
fi

# An upgrade restarts the service. A first installation starts nothing: MinIO may be running on the drives.
%post
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  if [ "$1" -gt 1 ]; then systemctl try-restart sherd.service; fi
fi

# The argument is the number of versions that remain, so an upgrade does not stop the service.
%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl disable --now sherd.service
fi

%postun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi

%files
%defattr(644, root, root, 755)
%attr(755, root, root) /usr/bin/sherd
# A password will be in it.
%config(noreplace) %attr(640, root, root) /etc/default/sherd
/usr/lib/systemd/system/sherd.service
/usr/share/bash-completion/completions/sherd
/usr/share/fish/vendor_completions.d/sherd.fish
/usr/share/zsh/site-functions/_sherd
%doc /usr/share/doc/sherd
%doc /usr/share/man/man1/sherd.1.gz
%license /usr/share/licenses/sherd
