/** Checks that `test/guarantees/sentences.yaml` matches both the manual's guarantees and the tests. */
import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { entries, sentencesOf } from '../guarantees/sentences.ts'

test('each sentence of guarantees.md has an entry in test/guarantees/sentences.yaml', () => {
  const page = readFileSync(new URL('../../docs/concepts/guarantees.md', import.meta.url), 'utf8')
  expect(entries.map(({ sentence }) => sentence)).toEqual(sentencesOf(page))
})

test('each sentence has a test, unless it promises nothing', () => {
  expect(
    entries.filter(({ tests = [], noPromise = '' }) => tests.length === 0 && noPromise === ''),
  ).toEqual([])
})

test('each test that a sentence names exists', () => {
  const missing = entries
    .flatMap(({ tests = [] }) => tests)
    .filter(({ file, title }) => {
      const path = new URL(`../${file}.test.ts`, import.meta.url)
      const source = existsSync(path) ? readFileSync(path, 'utf8') : ''
      return !["'", '"', '`'].some((quote) => source.includes(`${quote}${title}${quote},`))
    })
  expect(missing).toEqual([])
})
