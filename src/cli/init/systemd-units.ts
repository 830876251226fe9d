/** The systemd units of a node and of the scheduled jobs. `root` is `SetupOptions.root`. */

const STATE_DIRECTORY = 'StateDirectory=metad\nStateDirectoryMode=0700';

export const renderNodeUnit = (
  root: string,
): string => `# One node: systemctl enable --now metad@n1. Settings: ${root}/etc/metad/n1.env.
[Unit]
Description=metad node %i
Documentation=file://${root}/opt/metad/node_modules/@metad/server/README.md
After=network-online.target nats-server.service postgresql.service
Wants=network-online.target
# Limit restarts of a node that cannot start (bad settings, corrupt log, another node's disk).
StartLimitIntervalSec=120
StartLimitBurst=5

[Service]
Type=exec
User=metad
Group=metad
EnvironmentFile=${root}/etc/metad/%i.env
Environment=METAD_NODE=%i METAD_DATA_DIR=${root}/var/lib/metad/%i
# With one malloc arena, a node keeps less freed memory.
Environment=MALLOC_ARENA_MAX=1
WorkingDirectory=${root}/opt/metad
ExecStart=${root}/opt/metad/node_modules/.bin/metad serve
Restart=on-failure
RestartSec=2

# On SIGTERM the node transfers leadership, finishes its requests and flushes projections.
KillSignal=SIGTERM
KillMode=mixed
TimeoutStopSec=60
LimitNOFILE=65536

${root === '' ? STATE_DIRECTORY : `ReadWritePaths=${root}/var/lib/metad`}
ProtectSystem=strict
ProtectHome=true
PrivateTmp=true
PrivateDevices=true
ProtectKernelTunables=true
ProtectKernelModules=true
ProtectControlGroups=true
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=true
RestrictSUIDSGID=true
LockPersonality=true
NoNewPrivileges=true
SystemCallArchitectures=native
UMask=0077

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
    commands: ['backup create', 'backup verify'],
  },
  {
    unit: 'metad-verify',
    description: 'Verify the current records and replicas of metad',
    time: '03:15',
    commands: ['projection verify --current', 'check digest'],
  },
  {
    unit: 'metad-verify-full',
    description: 'Verify all tables of metad, including the history',
    time: '04:45',
    weekly: { day: 'Sun', follows: 'metad-verify' },
    commands: ['projection verify --all'],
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
${commands.map((command) => `ExecStart=${root}/opt/metad/node_modules/.bin/metactl ${command}`).join('\n')}
Nice=10
ProtectSystem=full
PrivateDevices=true
NoNewPrivileges=true
UMask=0077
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
