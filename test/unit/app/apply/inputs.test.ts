/** Tests how `sluice apply` finds its files and merges them. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readSourceFiles } from '../../../../src/app/apply/source-files.ts'
import { labelOf, parseSpec, type Spec } from '../../../../src/app/apply/spec.ts'

function directoryWith(files: Readonly<Record<string, string>>): string {
  const dir = mkdtempSync(join(tmpdir(), 'sluice-apply-'))
  onTestFinished(() => {
    rmSync(dir, { recursive: true })
  })
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true })
    writeFileSync(join(dir, path), text)
  }
  return dir
}

async function parse(...texts: readonly string[]): Promise<Spec> {
  return parseSpec(texts.map((text, index) => ({ name: `${'ab'[index] ?? ''}.yaml`, text })))
}

test('a directory is read recursively, each file once, and what is skipped is named', async () => {
  const dir = directoryWith({
    'a.yaml': '',
    'deep/b.YML': '',
    'deep/c.json': '',
    'd.yam': '',
    '.e.yaml': '',
    '.gitkeep': '',
    '..data/mounted.yaml': '',
  })
  symlinkSync('..data/mounted.yaml', join(dir, 'mounted.yaml'))
  symlinkSync('..', join(dir, 'deep/loop'))
  const { files, skipped } = await readSourceFiles([dir, join(dir, 'a.yaml')])
  expect(files.map(({ name }) => relative(dir, name))).toEqual([
    'a.yaml',
    'deep/b.YML',
    'deep/c.json',
    'mounted.yaml',
  ])
  expect(skipped.map((path) => relative(dir, path))).toEqual(['.e.yaml', 'd.yam'])
})

test('an input that is missing, has no files or is too large is rejected', async () => {
  const large = ' '.repeat(3 * 1024 * 1024)
  const dir = directoryWith({ 'empty/.gitkeep': '', 'large/a.yaml': large, 'large/b.yaml': large })
  mkdirSync(join(dir, 'broken'))
  symlinkSync('nowhere', join(dir, 'broken/a.yaml'))
  for (const [path, message] of [
    ['absent', 'does not exist'],
    ['broken', 'a.yaml does not exist'],
    ['empty', 'has no .yaml'],
    ['large', 'b.yaml, the input exceeds'],
  ] as const)
    await expect(readSourceFiles([join(dir, path)])).rejects.toThrow(message)
})

test('every section is merged across files and across the documents of one file', async () => {
  const textOf = (n: number, key: string): string => `
cluster: { ${key}: 1 }
brokers: { ${n}: {} }
topics: { t${n}: {} }
groups: { g${n}: {} }
users: { u${n}: {} }
quotas: [{ user: u${n} }]
acls: [{ principal: "User:a", operations: [read], topic: t${n} }]
keepTopics: [k${n}]`
  const texts = [textOf(1, 'num.partitions'), textOf(2, 'log.retention.ms')]
  for (const spec of [await parse(...texts), await parse(`${texts.join('\n---')}\n---\n`)]) {
    expect(spec.configs.map(({ resource }) => labelOf(resource)).join()).toBe(
      'cluster,broker 1,broker 2,topic t1,topic t2,group g1,group g2,quota of user "u1",quota of user "u2"',
    )
    expect(spec).toMatchObject({
      users: [{ name: 'u1' }, { name: 'u2' }],
      acls: [{ acl: { name: 't1' } }, { acl: { name: 't2' } }],
      keepTopics: ['k1', 'k2'],
    })
    expect(spec.configs[0]?.values).toEqual({ 'num.partitions': '1', 'log.retention.ms': '1' })
  }
})

test.each([
  ['topics: { a: {} }', 'Line 1 of b.yaml: a in topics is already declared on line 1 of a.yaml'],
  ['cluster: { num.partitions: 1 }', 'num.partitions in cluster is already declared'],
  ['users: { a: {} }', 'a in users is already declared'],
  ['quotas: [{ user: a }]', 'Line 1 of b.yaml: duplicate quota'],
])('%s is rejected in two files', async (text, message) => {
  await expect(parse(text, text)).rejects.toThrow(message)
})

test('an empty file or section is rejected even if another file has content', async () => {
  await expect(parse('topics: { a: {} }', '# none')).rejects.toThrow('b.yaml: the file is empty')
  await expect(parse('topics: { a: {} }', 'topics:')).rejects.toThrow('topics has no value')
})

test.each([
  'topics:\n  a\u00a0: {}',
  'users:\n  ann\u00a0: {}',
  'cluster:\n  num.partitions:\u00a01',
  'cluster:\n  num.partitions:\u00a01\n  log.retention.ms: 1',
  'topics:\n\u00a0\u00a0a: {}',
])('a no-break space is named: %j', async (text) => {
  await expect(parse(text)).rejects.toThrow('Line 2 of a.yaml has a no-break space')
})
