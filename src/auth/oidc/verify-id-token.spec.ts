import { generateKeyPairSync, sign } from 'node:crypto';
import { expect, it } from '@jest/globals';
import { verifyIdToken } from './verify-id-token.js';

const { publicKey, privateKey } = generateKeyPairSync('ed25519');
const encode = (text) => Buffer.from(text).toString('base64url');

function createToken(lastClaim) {
  const claims = `{"iss":"issuer","aud":"metad","sub":"user","exp":100,${lastClaim}}`;
  const signed = `${encode('{"alg":"EdDSA"}')}.${encode(claims)}`;
  return `${signed}.${encode(sign(null, Buffer.from(signed), privateKey))}`;
}

it('finds a groups claim whose name has an escape, whatever was parsed before', async () => {
  const settings = { issuer: 'issuer', clientId: 'metad', groupsClaim: 'groups/' };
  const provider = { settings, findKey: async () => publicKey } as any;
  const groupsOf = async (claim) => (await verifyIdToken(createToken(claim), provider, 0)).groups;
  expect(await groupsOf('"groups\\\\":["a"]')).toBeNull();
  expect(await groupsOf('"groups\\/":["b"]')).toEqual(['b']);
});
