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
  /** The local time at which the job runs each day. */
  readonly time: string;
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
    description: 'Verify the tables and replicas of metad',
    time: '03:15',
    commands: ['projection verify --all', 'check digest'],
  },
];

/** Returns the name and text of each job's service and timer. */
export const renderJobUnits = (root: string): (readonly [name: string, text: string])[] =>
  JOBS.flatMap((job) => [
    [`${job.unit}.service`, renderJobService(job, root)] as const,
    [`${job.unit}.timer`, renderJobTimer(job)] as const,
  ]);

const renderJobService = ({ description, commands }: Job, root: string): string => `[Unit]
Description=${description}
After=network-online.target remote-fs.target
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

const renderJobTimer = ({
  unit,
  time,
}: Job): string => `# Enable this timer on one machine only: systemctl enable --now ${unit}.timer
[Unit]
Description=Run ${unit}.service every night

[Timer]
OnCalendar=*-*-* ${time}
Persistent=true

[Install]
WantedBy=timers.target
`;
