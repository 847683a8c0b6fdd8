/** Tests the checker for links in Markdown pages. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { brokenLinks } from '../../../scripts/docs/links.ts'

test('a link is broken if its file or heading is missing, or if its target does not ship with its page', () => {
  const root = mkdtempSync(join(tmpdir(), 'sluice-links-'))
  onTestFinished(() => {
    rmSync(root, { recursive: true })
  })
  const files = {
    'package.json': '{ "files": ["docs"] }',
    'src/README.md': '[fine](../docs/a.md) [fine](../package.json)',
    'docs/a.md':
      '# `flush` and fsync\n\n## Limits\n\n## Limits\n\n```sh\n# comment\n[no link](code.md)\n```',
    'docs/b.md': `[fine](a.md#flush-and-fsync) [fine](a.md#limits-1) [fine](https://example.org/x) \`[no link](code.md)\`
      [file](c.md) [heading](a.md#comment) [own heading](#limits) [source](../src/README.md)`,
  }
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  expect(brokenLinks(root)).toEqual([
    'docs/b.md: the link target c.md does not exist',
    'docs/b.md: the link target a.md#comment has no such heading',
    'docs/b.md: the link target #limits has no such heading',
    'docs/b.md: the link target ../src/README.md is not in the package',
  ])
})
