import type { Machine } from '../../../fixtures/machines/machine.js';

const NEW_KEY = '-nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1';

/** Unlike `openssl req`, `openssl ca` can date a certificate back. */
const renderConfiguration = (name: string): string => `[ca]
default_ca = own
[own]
certificate = ${name}/ca.pem
private_key = ${name}/ca.key
database = ${name}/index
serial = ${name}/serial
new_certs_dir = ${name}
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = any
[any]
commonName = supplied
`;

/** A private certificate authority, which is kept in a folder on the operator's machine. */
export class Authority {
  private constructor(
    private readonly machine: Machine,
    private readonly name: string,
  ) {}

  static async create(machine: Machine, name: string): Promise<Authority> {
    await machine.write(`${name}/openssl.conf`, renderConfiguration(name));
    await machine.run(`cd ${name}; touch index; echo 01 >serial
      openssl req -x509 -days 3650 ${NEW_KEY} -keyout ca.key -out ca.pem -subj /CN=${name}`);
    return new Authority(machine, name);
  }

  get certificate(): string {
    return `${this.name}/ca.pem`;
  }

  /** Writes `<file>.crt` and `<file>.key` for the machines `names`. The certificate is valid for a year. */
  async issue(file: string, names: readonly string[], daysLeft = 364): Promise<void> {
    const hosts = names.map((name) => `DNS:${name}.example.org`).join();
    const dateIn = (days: number): string => `$(date -u -d '${days} days' +%y%m%d%H%M%SZ)`;
    await this.machine.run(`
      openssl req -new ${NEW_KEY} -keyout ${file}.key -out ${file}.csr -subj /CN=${file} -addext subjectAltName=${hosts}
      openssl ca -batch -notext -config ${this.name}/openssl.conf -in ${file}.csr -out ${file}.crt \
        -startdate ${dateIn(daysLeft - 365)} -enddate ${dateIn(daysLeft)}`);
  }
}
