# deploy/package passes the version and the finished files.
%global __os_install_post %{nil}
%global _build_id_links none

Name: fleet
Version: %{fleet_version}
Release: 1
Summary: Workflow automation on equal nodes
License: Apache-2.0
AutoReqProv: no
Requires(post): /usr/sbin/useradd

%description
Fleet runs workflows on a group of machines, without a central server, database
server or message broker.

%install
cp -a %{fleet_files}/. %{buildroot}

%post -f %{fleet_scripts}/after-install

%preun -f %{fleet_scripts}/before-removal

%files
/usr/bin/*
/usr/lib/systemd/system/*
/usr/share/fleet
/usr/share/doc/fleet
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
%dir /etc/fleet
%config(noreplace) /etc/fleet/fleetd.yaml
