/**
 * Keystore files as OpenSSL and operators produce them. Each is either loaded or rejected with an actionable message.
 */
import { execFileSync } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { Certificates, type CertificateOptions } from '../../../../src/host/tls/certificates.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { TestCa } from '../../../processes/certificates.ts'

const ca = new TestCa()
const deps = { clock: systemClock(), telemetry: { log: () => undefined } }
const node = ca.issue('node', { subject: '/CN=node-1' })

afterAll(() => {
  ca[Symbol.dispose]()
})

function resultOf(path: string, more: Partial<CertificateOptions> & { password?: string } = {}) {
  const { password = '', ...options } = more
  try {
    const keystore = [{ path, password }]
    return Object.keys(new Certificates({ keystore, ...options }, deps).current().pem).join(',')
  } catch (cause) {
    return String(cause)
  }
}

function write(name: string, content: string | Uint8Array): string {
  const path = join(ca.dir, name)
  writeFileSync(path, content)
  return path
}

test('PEM and PKCS12 keystores and truststores are loaded, with or without a password', () => {
  const pass = ['-passout', 'pass:secret']
  const p12 = join(ca.dir, 'node.p12')
  const chain = ['-certfile', ca.file]
  execFileSync('openssl', ['pkcs12', '-export', '-in', node, ...chain, '-out', p12, ...pass])
  expect(resultOf(node)).toBe('cert,key')
  expect(resultOf(p12, { password: 'secret' })).toBe('cert,key')
  const trusted = { path: p12, password: 'secret' }
  expect(resultOf(node, { truststore: trusted })).toBe('cert,key,ca')
  expect(resultOf(p12, { password: 'wrong' })).toContain('check its password')
  const complete = readFileSync(p12)
  for (const size of [1, 2, 3, 4, 100, complete.length - 1]) {
    const path = write('cut.p12', complete.subarray(0, size))
    const expectedMessage = `${path} is a truncated PKCS12 file: it ends after ${size} bytes. Copy or export it again.`
    expect(resultOf(path, { password: 'secret' })).toContain(expectedMessage)
    expect(resultOf(node, { truststore: { path, password: 'secret' } })).toContain(expectedMessage)
  }
  const key = join(ca.dir, 'node.key')
  const encryptedKey = execFileSync('openssl', ['pkcs8', '-topk8', '-in', key, ...pass], {
    encoding: 'utf8',
  })
  const certificate = readFileSync(node, 'utf8').split('-----BEGIN PRIVATE')[0] ?? ''
  const both = write('locked.pem', `${certificate}${encryptedKey}`)
  expect(resultOf(both, { keyPassword: 'secret' })).toBe('cert,key,passphrase')
  expect(resultOf(both)).toContain('the password of the key is missing or wrong')
})

test.each<[string, (text: string) => string | Uint8Array]>([
  ['Notepad', (text) => `\uFEFF${text}`],
  ['PowerShell', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['an editor with comments in Latin-1', (text) => Buffer.from(`René\n${text}`, 'latin1')],
])('a PEM file saved by %s is loaded', (_, saved) => {
  const path = write('saved.pem', saved(readFileSync(node, 'utf8').replaceAll('\n', '\r\n')))
  expect(resultOf(path, { truststore: { path, password: '' } })).toBe('cert,key,ca')
})

test('PEM that a properties file has joined into one line is loaded', () => {
  const text = readFileSync(node, 'utf8').replaceAll('\n', ' ')
  const options = { keystore: [{ text, name: 'ssl.keystore.key' }] }
  expect(new Certificates(options, deps).current().pem.cert).toContain('\n')
})

test('unusable files are rejected with an actionable message', () => {
  const java = write('node.jks', Buffer.from('feedfeed00000002', 'hex'))
  expect(resultOf(java)).toMatch(/keytool -importkeystore .*node\.jks .*node\.p12/)
  expect(resultOf(join(ca.dir, 'nowhere.pem'))).toContain('cannot be read')
  expect(resultOf(ca.file)).toContain('no private key in')
  expect(resultOf(write('empty.pem', ''))).toContain('neither a certificate nor a key')
  const other = join(ca.dir, 'other.key')
  ca.issue('other', { subject: '/CN=other' })
  const mixed = write('mixed.pem', ca.text + readFileSync(other, 'utf8'))
  expect(resultOf(mixed)).toContain('does not match the first certificate')
})

test('an expiring certificate is logged daily, and is reloaded when its symbolic link changes', async () => {
  let nowMs = 0
  const logged: string[] = []
  const link = join(ca.dir, 'mounted')
  // Update the files as Kubernetes updates a secret: write a new directory, then repoint a symbolic link.
  const mount = (name: string, days: number): void => {
    mkdirSync(join(ca.dir, name))
    ca.issue(`${name}/tls`, { subject: `/CN=${name}`, days })
    symlinkSync(name, `${link}.new`)
    renameSync(`${link}.new`, link)
  }
  mount('ending', 2)
  const certificates = new Certificates(
    { keystore: [{ path: join(link, 'tls.pem'), password: '' }] },
    {
      clock: { ...systemClock(), nowMs: () => nowMs },
      telemetry: {
        log: (level, _, fields) => logged.push(`${level} ${String(fields?.['subject'])}`),
      },
    },
  )
  for (nowMs of [3_600_000, 86_400_000, 90_000_000])
    await certificates.reload(async () => Promise.resolve(undefined))
  mount('renewed', 90)
  await certificates.reload(async () => Promise.resolve(undefined))
  expect(logged).toEqual(['warn CN=ending', 'warn CN=ending', 'info CN=renewed'])
})

test('every wrong key password is reported as a wrong password', () => {
  const text = readFileSync(node, 'utf8')
  const options = {
    type: 'sec1',
    format: 'pem',
    cipher: 'aes-128-cbc',
    passphrase: 'secret',
  } as const
  const key = createPrivateKey(text).export(options)
  const both = write('any.pem', `${text.split('-----BEGIN PRIVATE')[0] ?? ''}${key}`)
  const results = Array.from({ length: 600 }, (_, index) =>
    resultOf(both, { keyPassword: `${index}` }),
  )
  expect(results.filter((result) => !result.includes('missing or wrong'))).toEqual([])
})
