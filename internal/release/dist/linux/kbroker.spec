# package.sh defines the macros and stages the files. The binary may be for another architecture, so nothing may process it.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio
%global _build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: kbroker
Version: %{package_version}
Release: 1
Summary: %{package_summary}
License: Apache-2.0
AutoReqProv: no
Requires(post): systemd

%description
%{package_description}

%install
cp -a "%{staged}/." "%{buildroot}"

%pre -f %{_sourcedir}/preinst

%post -f %{_sourcedir}/postinst

%preun -f %{_sourcedir}/prerm

%postun -f %{_sourcedir}/postrm

%files
%dir %verify(not group mode) /etc/kbroker
%config(noreplace) /etc/kbroker/server.properties
%config(noreplace) /etc/needrestart/conf.d/kbroker.conf
/usr/bin/kbroker
/usr/lib/kbroker
/usr/lib/systemd/system/kbroker.service
/usr/lib/sysusers.d/kbroker.conf
/usr/lib/tmpfiles.d/kbroker.conf
/usr/share/bash-completion/completions/kbroker
%doc /usr/share/doc/kbroker
