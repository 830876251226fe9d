import { BROKER_FORMS } from './broker-file.js';
import { deriveSetupId, generateSecrets } from './secrets.js';
import type { Setup } from './setup.js';

type Given = Pick<
  Setup,
  'folder' | 'target' | 'root' | 'nodes' | 'namespace' | 'clientAccount' | 'applicationUser'
> & { readonly allNamespaces?: boolean };

/** Returns a set-up with fresh secrets and one application. The caller names its servers and its backup. */
export function createSetup(given: Given): Setup {
  const { folder, target, root, nodes, namespace, clientAccount, applicationUser } = given;
  const secrets = generateSecrets();
  // The fields are in the order in which `setup.yaml` shows them.
  return {
    format: 1,
    id: deriveSetupId(secrets),
    target,
    root,
    nodes,
    initialMembers: nodes.map(({ name }) => name),
    namespace,
    broker: [],
    brokerForm: BROKER_FORMS[0],
    strictBrokerHost: true,
    database: '',
    backup: '',
    // The backup runs every night, and one run may take longer than the one before.
    backupMaxAge: '26h',
    foundingGuard: true,
    clientAccount,
    applicationUser,
    applications: [
      {
        name: applicationUser,
        namespace,
        account: clientAccount,
        ...(given.allNamespaces && { allNamespaces: true }),
        settings: {},
      },
    ],
    buckets: [],
    settings: {},
    jobSettings: {},
    access: {},
    brokerEntries: {},
    chartValues: {},
    ca: null,
    brokerCa: null,
    databaseCa: null,
    httpsCa: null,
    folder,
    secrets,
  };
}
