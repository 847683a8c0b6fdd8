/** Tests the helper that removes the `prepare` script from `package.json` during packing. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const root = new URL('../../../', import.meta.url)

test('package.json has no prepare script while it is packed, and is unchanged afterwards', async () => {
  const { removePrepareScript, restorePrepareScript } = (await import(
    new URL('scripts/entry/prepare-script.js', root).href
  )) as Record<'removePrepareScript' | 'restorePrepareScript', (path: string) => void>
  const directory = mkdtempSync(join(tmpdir(), 'sluice-manifest-'))
  onTestFinished(() => {
    rmSync(directory, { recursive: true })
  })
  const path = join(directory, 'package.json')
  const original = readFileSync(new URL('package.json', root), 'utf8')
  writeFileSync(path, original)

  removePrepareScript(path)
  expect(readFileSync(path, 'utf8')).not.toContain('"prepare"')
  restorePrepareScript(path)
  expect(readFileSync(path, 'utf8')).toBe(original)
})
