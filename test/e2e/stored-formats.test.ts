/** Opens the data that a release of each `metadata.version` wrote. See `test/formats/README.md`. */
import { globSync, readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { archivedLevels } from '../formats/archive.ts'
import { codecs } from '../formats/codecs.ts'
import { type OpenArchive } from '../formats/feature.ts'
import { featuresOf } from '../formats/features/all.ts'
import { restorePoints } from '../formats/features/object-store.ts'
import { openArchive } from '../formats/open-archive.ts'
import { buildOf, isInHistory, lastRelease } from '../rolling/releases.ts'

test('every released metadata.version has an archive', () => {
  for (let level = 1; level <= lastRelease.level; level++) expect(archivedLevels()).toContain(level)
})

test('a unit test runs each codec', () => {
  const directories = globSync('test/unit/**/stored-codes.test.ts').map(
    (path) => /testStoredCodes\('(.+)'\)/.exec(readFileSync(path, 'utf8'))?.[1],
  )
  const files = Object.values(codecs).map(({ file }) => file)
  expect(files.filter((file) => !directories.some((name) => file.startsWith(`${name}/`)))).toEqual(
    [],
  )
})

test.runIf(await isInHistory(lastRelease))(
  'every value that the last release stores by its position in a list has a sample',
  async () => {
    const { root } = await buildOf(lastRelease)
    const source = globSync(`${root}/src/{core,engine}/**/*.ts`)
      .map((path) => readFileSync(path, 'utf8'))
      .join('\n')
    const sampled = Object.values(codecs).map(({ samples }) => JSON.stringify(samples))
    const unsampled = [...source.matchAll(/^(?:export )?const (\w+)[^=\n]* = \[([^\]]*)\]/gm)]
      .filter(([, name]) => new RegExp(`[ (]${name}\\.indexOf\\(`).test(source))
      .filter(([, , items = '']) => {
        const values = items.replaceAll("'", '"').match(/"[^"]*"/g) ?? []
        return !sampled.some((text) => values.every((value) => text.includes(value)))
      })
    // The positions in these lists are not stored.
    expect(new Set(unsampled.map(([, name]) => name))).toEqual(
      new Set(['keyOrder', 'known', 'streamsStatuses']),
    )
  },
)

/** CI opens the oldest archive and the newest. */
function tagsOf(level: number): string[] {
  return level === 1 || level === Math.max(...archivedLevels()) ? [] : ['release']
}

for (const level of archivedLevels())
  for (const from of ['data directory', 'restore point'] as const) {
    if (from === 'restore point' && level < restorePoints.level) continue
    describe(`the ${from} of metadata.version ${level}`, { tags: tagsOf(level) }, () => {
      const stack = new AsyncDisposableStack()
      let archive: OpenArchive
      beforeAll(async () => {
        archive = await openArchive(level, from, stack)
      }, 300_000)
      afterAll(async () => stack.disposeAsync())

      for (const { name, isBackedUp, check } of featuresOf(level))
        if (from === 'data directory' || isBackedUp)
          test(`has its ${name}`, async () => check(archive))
    })
  }
