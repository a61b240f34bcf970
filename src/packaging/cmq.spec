# build.sh defines cmq_version, and cmq_files, the directory with the finished files.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_filedigest_algorithm 8
%global _binary_payload w6.xzdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global __requires_exclude_from ^/usr/share/

Name: cmq
Version: %{cmq_version}
Release: 1
Summary: Message queue with a broker and command-line tools
License: LicenseRef-Not-Chosen
Requires(pre): /usr/bin/getent /usr/sbin/groupadd /usr/sbin/useradd
Recommends: ca-certificates tzdata

%description
A durable message broker for one machine or several, and the commands to use it
from scripts. It speaks the APIs of Amazon SQS, Amazon SNS and Tencent Cloud CMQ.

The package starts a broker for this machine only, at https://127.0.0.1:7800.

%install
cp -a "%{cmq_files}/." "%{buildroot}"

%pre
getent group cmq >/dev/null || groupadd --system cmq || exit 1
getent passwd cmq >/dev/null ||
    useradd --system --gid cmq --home-dir /var/lib/cmq --no-create-home --shell /sbin/nologin cmq

# $1 is the number of versions that are installed afterwards. As in the .deb, a service that fails to start does not
# fail the installation.
%post
if [ "$1" -eq 1 ] && command -v systemctl >/dev/null; then
    systemctl --quiet enable cmq.service || :
    if [ -d /run/systemd/system ]; then
        systemctl daemon-reload && systemctl start cmq.service || :
    fi
fi

%preun
if [ "$1" -eq 0 ] && command -v systemctl >/dev/null; then
    systemctl --quiet disable cmq.service || :
    if [ -d /run/systemd/system ]; then
        systemctl stop cmq.service || :
    fi
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    if [ "$1" -ge 1 ]; then
        systemctl try-restart cmq.service || :
    fi
fi

%files
/etc/cmq
/usr/bin/cmq
/usr/lib/systemd/system/cmq.service
/usr/share/bash-completion/completions/cmq
/usr/share/cmq
/usr/share/fish/vendor_completions.d/cmq.fish
/usr/share/man/man*/*
/usr/share/zsh/site-functions/_cmq
%dir /usr/share/doc/cmq
%license /usr/share/doc/cmq/copyright
%doc /usr/share/doc/cmq/README.md
%doc /usr/share/doc/cmq/man
%doc /usr/share/doc/cmq/src
