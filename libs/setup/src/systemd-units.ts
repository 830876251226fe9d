/** The systemd units of a node and of the scheduled jobs. `root` is `SetupOptions.root`. */

const STATE_DIRECTORY = 'StateDirectory=metad\nStateDirectoryMode=0700';

/** `EX_CONFIG` of sysexits.h, which systemd shows as `78/CONFIG`. */
const notAdmittedExitCode = 78;

/**
 * The restrictions of all units. `ProtectProc` and `ProcSubset` are absent, because the lock of a
 * directory on a network file system looks for its holder in `/proc`, and a node reads the size of
 * the memory there.
 */
const SANDBOX = `CapabilityBoundingSet=
NoNewPrivileges=true
PrivateDevices=true
PrivateMounts=true
ProtectClock=true
ProtectControlGroups=true
ProtectHostname=true
ProtectKernelLogs=true
ProtectKernelModules=true
ProtectKernelTunables=true
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=true
RestrictRealtime=true
RestrictSUIDSGID=true
LockPersonality=true
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
SystemCallErrorNumber=EPERM
UMask=0077`;

/**
 * `RestartSteps` needs systemd 254, and Debian 12 has 252. The file `pause` has the seconds by which
 * the next start is delayed, and was written at the latest start. systemd turns `$$` into `$`.
 */
const GROWING_PAUSE = `# Each failure within 5 minutes of a start doubles a further pause, from 1 to 60 seconds.
RuntimeDirectory=metad-%i
RuntimeDirectoryPreserve=restart
ExecStartPre=-/bin/sh -c 'file=%t/metad-%i/pause; pause=0; \\
  if [ -e $$file ] && [ -n "$$(find $$file -mmin -5)" ]; then read -r pause <$$file; fi; \\
  sleep "$$pause"; \\
  echo $$((pause == 0 ? 1 : pause < 30 ? pause * 2 : 60)) >$$file'
ExecStopPost=-/bin/sh -c '[ "$$SERVICE_RESULT" != success ] || rm -f %t/metad-%i/pause'
TimeoutStartSec=90`;

const programOf = (root: string, name: string): string =>
  `${root}/opt/metad/node_modules/.bin/${name}`;

export const renderNodeUnit = (
  root: string,
): string => `# One node: systemctl enable --now metad@n1. Settings: ${root}/etc/metad/n1.env.
[Unit]
Description=metad node %i
Documentation=file://${root}/opt/metad/node_modules/@metad/server/README.md
After=network-online.target nats-server.service postgresql.service
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
Type=exec
User=metad
Group=metad
EnvironmentFile=${root}/etc/metad/%i.env
Environment=METAD_NODE=%i METAD_DATA_DIR=${root}/var/lib/metad/%i
# With one malloc arena, a node keeps less freed memory.
Environment=MALLOC_ARENA_MAX=1
WorkingDirectory=${root}/opt/metad
ExecStart=${programOf(root, 'metad')} serve

# A reload rereads certificates, tokens and keys. It fails if the node could not start with the settings.
ExecReload=/bin/sh -c '${programOf(root, 'metad')} config print >/dev/null && kill -HUP "$$MAINPID"'

# A node restarts without end, unless the cluster has removed, replaced or superseded it.
Restart=on-failure
RestartSec=2
Environment=METAD_NOT_ADMITTED_EXIT_CODE=${notAdmittedExitCode}
RestartPreventExitStatus=${notAdmittedExitCode}
# A reload ends a node that has only just started, and systemd would count that as a success.
RestartForceExitStatus=SIGHUP
${GROWING_PAUSE}

# On SIGTERM the node transfers leadership, finishes its requests and flushes projections.
KillSignal=SIGTERM
KillMode=mixed
TimeoutStopSec=60
LimitNOFILE=65536

${root === '' ? STATE_DIRECTORY : `ReadWritePaths=${root}/var/lib/metad`}
ProtectSystem=strict
ProtectHome=true
PrivateTmp=true
${SANDBOX}

[Install]
WantedBy=multi-user.target
`;

interface Job {
  readonly unit: string;
  readonly description: string;
  /** The local time at which the job runs. */
  readonly time: string;
  /** Set for a weekly job, whose timer starts and stops with that of the nightly job `follows`. */
  readonly weekly?: { readonly day: string; readonly follows: string };
  /** The arguments of `metactl`. A command that fails ends the job. */
  readonly commands: readonly string[];
}

const JOBS: readonly Job[] = [
  {
    unit: 'metad-backup',
    description: 'Back up metad and verify the backup',
    time: '02:15',
    commands: ['backup create --quiet', 'backup verify --quiet'],
  },
  {
    unit: 'metad-verify',
    description: 'Verify the current records and replicas of metad',
    time: '03:15',
    commands: ['projection verify --current --quiet', 'check digest'],
  },
  {
    unit: 'metad-verify-full',
    description: 'Verify all tables of metad, including the history',
    time: '04:45',
    weekly: { day: 'Sun', follows: 'metad-verify' },
    commands: ['projection verify --all --quiet'],
  },
];

/** Returns the name and text of each job's service and timer. */
export const renderJobUnits = (root: string): (readonly [name: string, text: string])[] =>
  JOBS.flatMap((job) => [
    [`${job.unit}.service`, renderJobService(job, root)] as const,
    [`${job.unit}.timer`, renderJobTimer(job)] as const,
  ]);

const renderJobService = ({ description, commands, weekly }: Job, root: string): string => `[Unit]
Description=${description}
After=network-online.target remote-fs.target${weekly ? ` ${weekly.follows}.service` : ''}
Wants=network-online.target

[Service]
Type=oneshot
User=metad
Group=metad
EnvironmentFile=${root}/etc/metad/jobs.conf
# After the timeout the job runs anyway, because a backup needs neither all members nor the tables.
ExecStartPre=-${programOf(root, 'metactl')} node wait --quiet --timeout 2m
${commands.map((command) => `ExecStart=${programOf(root, 'metactl')} ${command} --retries 2`).join('\n')}
Nice=10

# METAD_BACKUP may be any directory outside /usr, /boot and /etc, so /home and /tmp stay visible.
ProtectSystem=full
${SANDBOX}
`;

function renderJobTimer({ unit, time, weekly }: Job): string {
  if (weekly) {
    return `# ${weekly.follows}.timer starts and stops this timer.
[Unit]
Description=Run ${unit}.service every week
PartOf=${weekly.follows}.timer

[Timer]
OnCalendar=${weekly.day} *-*-* ${time}
Persistent=true
`;
  }
  const followers = JOBS.filter((job) => job.weekly?.follows === unit);
  return `# Enable this timer on one machine only: systemctl enable --now ${unit}.timer
[Unit]
Description=Run ${unit}.service every night
${followers.map((job) => `Wants=${job.unit}.timer\n`).join('')}
[Timer]
OnCalendar=*-*-* ${time}
Persistent=true

[Install]
WantedBy=timers.target
`;
}
