import { execFileSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';

/** Writes tls.crt and tls.key for the chart's Service and the loopback, and ca.crt, which trusts them. */
export function writeServiceCertificate(cwd: string): void {
  const key = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout tls.key';
  const names = '-subj /CN=metad -addext subjectAltName=DNS:metad-http,IP:127.0.0.1';
  execFileSync('openssl', `req -x509 ${key} ${names} -out tls.crt`.split(' '), {
    cwd,
    stdio: 'pipe',
  });
  copyFileSync(join(cwd, 'tls.crt'), join(cwd, 'ca.crt'));
}
