/** Checks that `package.json` agrees with the table of package entry points. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const root = new URL('../../../', import.meta.url)

test('package.json matches every entry point in scripts/entry/entries.js', async () => {
  const rows = (await import(new URL('scripts/entry/entries.js', root).href)) as {
    packageFields: () => object
  }
  const fields: unknown = JSON.parse(readFileSync(new URL('package.json', root), 'utf8'))
  expect(fields).toMatchObject(rows.packageFields())
})
