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

// Yarn refuses to install a package if any of its dependencies requires a newer Node.js.
test('no dependency requires a newer Node.js than the package', () => {
  const { packages } = JSON.parse(readFileSync(new URL('package-lock.json', root), 'utf8')) as {
    packages: Record<string, { dev?: true; engines?: { node?: string } }>
  }
  const oldestOf = (path: string): number =>
    Number(/\d+(\.\d+)?/.exec(packages[path]?.engines?.node ?? '')?.[0] ?? 0)
  const installed = Object.keys(packages).filter((path) => packages[path]?.dev !== true)
  expect(installed.filter((path) => oldestOf(path) > oldestOf(''))).toEqual([])
})
