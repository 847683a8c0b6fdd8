/** Verifies the certificates that Sluice issues with OpenSSL. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import {
  type IssuedCertificate,
  createCa,
  issueCertificate,
} from '../../../../src/host/tls/issue.ts'
import { TestCa } from '../../../processes/certificates.ts'

const workspace = new TestCa()
const spec = { name: 'nöde 1', nowMs: Date.now(), validMs: 86_400_000 }
const sluiceCa = createCa({ ...spec, name: 'ours', validMs: 100 * 365 * 86_400_000 })

afterAll(() => {
  workspace[Symbol.dispose]()
})

function openssl(...args: readonly string[]): string {
  return execFileSync('openssl', args, { cwd: workspace.dir, encoding: 'utf8', stdio: 'pipe' })
}

function verify(
  ca: IssuedCertificate,
  hosts: readonly string[],
  ...checks: readonly string[]
): string {
  writeFileSync(join(workspace.dir, 'by.pem'), ca.certificate)
  writeFileSync(join(workspace.dir, 'it.pem'), issueCertificate(ca, { ...spec, hosts }).certificate)
  return openssl('verify', '-CAfile', 'by.pem', ...checks, 'it.pem')
}

test.each([
  ['10.0.0.1', '-verify_ip', '10.0.0.1'],
  ['::1', '-verify_ip', '::1'],
  ['fd00::', '-verify_ip', 'fd00::'],
  ['::ffff:10.0.0.1', '-verify_ip', '::ffff:a00:1'],
  ['1:2:3:4:5:6:7:8', '-verify_ip', '1:2:3:4:5:6:7:8'],
  ['*.example.com', '-verify_hostname', 'node.example.com'],
  ['Bücher.example', '-verify_hostname', 'xn--bcher-kva.example'],
])('a certificate for %s passes strict server verification', (host, ...check) => {
  expect(
    verify(sluiceCa, ['other', host], '-x509_strict', '-purpose', 'sslserver', ...check),
  ).toContain('OK')
})

test('a certificate without hosts is valid for a client, but not for any host', () => {
  expect(verify(sluiceCa, [], '-x509_strict', '-purpose', 'sslclient')).toContain('OK')
  expect(() => verify(sluiceCa, [], '-verify_ip', '10.0.0.1')).toThrow('mismatch')
})

test('a CA created by OpenSSL can also issue certificates', () => {
  const opensslArgs = ['-keyout', 'rsa.key', '-out', 'rsa.pem', '-subj', '/O=Example/CN=theirs']
  openssl('req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...opensslArgs)
  const [certificate = '', key = ''] = ['rsa.pem', 'rsa.key'].map((name) =>
    readFileSync(join(workspace.dir, name), 'utf8'),
  )
  expect(verify({ certificate, key }, [])).toContain('OK')
  expect(() => verify({ certificate, key: sluiceCa.key }, [])).toThrow('the key does not match it')
})

test('an invalid host, CA or common name is rejected', () => {
  for (const host of ['', '10.0.0.1:7092', 'a,b', '10.0.1', 'https://a', 'a/b', 'fe80::1%eth0'])
    expect(() => verify(sluiceCa, [host]), host).toThrow('is not a valid host')
  const leaf = issueCertificate(sluiceCa, { ...spec, hosts: [] })
  expect(() => verify(leaf, [])).toThrow('not a CA certificate')
  expect(() => verify({ ...sluiceCa, key: 'x' }, [])).toThrow('both in PEM format')
  expect(() => verify(createCa({ ...spec, validMs: -1000 }), [])).toThrow('expired on')
  expect(() => createCa({ ...spec, name: 'x'.repeat(65) })).toThrow('1 to 64')
})
