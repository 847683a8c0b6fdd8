/** A node resolves a mirror's secret references only within its allowed paths and variable names. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { settings } from '../../../../../src/config/settings.ts'
import { parseSecretReference } from '../../../../../src/protocol/core/security/secret-reference.ts'
import { systemSecrets } from '../../../../../src/features/mirrors/host/system-secrets.ts'

const dir = mkdtempSync(join(tmpdir(), 'sluice-secrets-'))
const allowed = join(dir, 'allowed')
mkdirSync(allowed)
writeFileSync(join(allowed, 'plain'), 'value\n')
writeFileSync(join(allowed, 'client.properties'), 'password=value\n')
writeFileSync(join(allowed, 'edited'), 'value\r\n\n  \n')
writeFileSync(`${allowed}-not`, 'MARKED')
symlinkSync('plain', join(allowed, 'inside'))
symlinkSync(`${allowed}-not`, join(allowed, 'outside'))

afterAll(() => {
  rmSync(dir, { recursive: true })
})

async function read(reference: string, paths: readonly string[] = [allowed]): Promise<string> {
  const own = {
    'mirror.secrets.allowed.paths': paths,
    'mirror.secrets.allowlist.pattern': settings['mirror.secrets.allowlist.pattern'].default,
  }
  const secrets = systemSecrets(own, { MIRROR_SECRET_A: 'value', NOT_MIRROR_SECRET_A: 'MARKED' })
  return secrets.read(
    present(parseSecretReference(`\${${reference.replace('DIR', allowed)}}`), reference),
  )
}

test.each([
  'env:MIRROR_SECRET_A',
  'file:DIR/plain',
  'file:DIR/edited',
  'file:DIR/inside',
  'file:DIR/client.properties:password',
  'directory:DIR:plain',
])('%s is resolved', async (reference) => {
  expect(await read(reference)).toBe('value')
})

test.each([
  ['env:NOT_MIRROR_SECRET_A', /does not match mirror.secrets.allowlist.pattern/],
  ['env:MIRROR_SECRET_B', /is not set/],
  ['file:DIR-not', /not within/],
  ['file:DIR-absent', /not within/],
  ['file:DIR/../allowed-not', /not within/],
  ['directory:DIR:../allowed-not', /not within/],
  ['file:DIR/outside', /not within/],
  ['file:plain', /not within/],
  ['file:DIR', /not a regular file/],
  ['file:DIR/absent', /ENOENT/],
  ['file:DIR/client.properties:constructor', /no value for constructor/],
])('%s is rejected', async (reference, reason) => {
  await expect(read(reference)).rejects.toThrow(reason)
})

test('no file is allowed by default', async () => {
  const paths = settings['mirror.secrets.allowed.paths'].default
  await expect(read('file:DIR/plain', paths)).rejects.toThrow(/not within/)
})
