/** The table of stored formats is the only history in `src`. */
import { globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'

const root = new URL('../../..', import.meta.url).pathname
const table = 'src/migrate/README.md'
const files = globSync('src/**/*.{ts,tsx,md}', { cwd: root })

/** 7 to 12 or 40 hexadecimal digits, with a letter and a digit or between backquotes. A colour or a checksum has a prefix. */
const commitPattern =
  /(?<![\w#%:/+.-])(?=[a-f]*\d)(?=\d*[a-f])(?:[\da-f]{7,12}|[\da-f]{40})(?![\w/+=-])|`\d{8}`/g

function commitsIn(text: string): readonly string[] {
  return text.match(commitPattern) ?? []
}

function textOf(file: string): string {
  return readFileSync(join(root, file), 'utf8')
}

test('a commit is recognized with and without backquotes, unlike a number or a colour', () => {
  expect(commitsIn('up to 2724cf4e, `cb9b4ae` or `82120202`.')).toHaveLength(3)
  expect(commitsIn("67108864 bytes, '#7d889626', 0x82f63b78, crc32c:1a2b3c4d")).toEqual([])
})

test('only the table of stored formats cites a commit', () => {
  expect(files.filter((file) => commitsIn(textOf(file)).length > 0)).toEqual([table])
})

test('each format in the table has a commit, and each reader is a file', () => {
  const rows = textOf(table)
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .slice(2)
  expect(rows.length).toBeGreaterThan(30)
  expect(rows.filter((row) => commitsIn(row).length === 0)).toEqual([])
  const names = new Set(files.map((file) => basename(file)))
  const readers = rows.flatMap((row) => row.match(/[a-z-]+\.ts(?=`)/g) ?? [])
  expect(readers.filter((name) => !names.has(name))).toEqual([])
})
