/**
 * Tests that a public name in the old vocabulary is deprecated. The names come from the generated reference, which the
 * static checks keep current, and from the schemas of the HTTP API.
 */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../../../scripts/docs/page.ts'
import { standardSettingNames } from '../../../src/core/config/kafka-keys.ts'
import { environmentLayer, parseSettings } from '../../../src/core/config/parse.ts'
import { settingOf } from '../../../src/core/controller/config/check.ts'
import { endpoints } from '../../../src/core/web/endpoints.ts'
import { type Schema } from '../../../src/core/web/json-schema.ts'

/** Words that the project once used in place of the field's terms, such as `letter` for a dead-letter record. */
const oldWords = [
  'rights?|logins?|authority|later|(?<!dead )letters?|old records|tries|standstill|still|anew|given|taken|shut out',
  'in force|passed over|nobody|own|answers?|asks?|asked|told|refused|refusal|folders?|room|damaged|cut|further',
  'survey|copies|copied|place|machine|life|door|entrance|seat|desk|steward|keeper|bell|judge|deed|patience',
  'standing|stranger|wish|stretch|shipment|silent|unheard|hindered|choice|question|facts',
]
const oldVocabulary = new RegExp(`\\b(${oldWords.join('|')})\\b`)

/** Names that use one of those words in its ordinary sense. */
const ordinary = new Set([
  'copiesAcls',
  'hasOwnCompatibility',
  'refused', // a value of `outcome`, which cannot have two names
  'refusedTimeoutMs',
  'restore-point-taken',
  'snapshot-taken',
  'still-waiting',
])

function isOld(name: string): boolean {
  const words = name.replaceAll(/(?<=[a-z])(?=[A-Z])|[-._]/g, ' ').toLowerCase()
  return oldVocabulary.test(words) && !ordinary.has(name)
}

/** The patterns that find the names on a page. They match no name that the page marks as deprecated. */
const surfaces = [
  {
    what: 'SDK',
    pages: 'sdk-*/*/*.md',
    // An export or method, a property, and a field of an inline type. TypeDoc strikes a deprecated name through.
    patterns: [
      /^#+ (\w+)/gm,
      /^\| (?:<a [^>]*><\/a> )?`(\w+)\??`(?! \| [^|]*\|$)/gm,
      /`(\w+)\??`\??: /g,
      /^ +(\w+)\??: .*[;{]$/gm,
    ],
    sample: 'effective',
  },
  {
    what: 'CLI',
    pages: 'cli{,/*}.md',
    patterns: [/^#+ (sluice .*)/gm, /^\| `(--[\w-]+)[^|]*\| (?!deprecated)/gm],
    sample: '--skip-corrupt',
  },
  {
    what: 'configuration',
    pages: 'configuration.md',
    patterns: [/^\| `([\w.]+)`/gm],
    sample: 'broker.host.id',
  },
  {
    what: 'log event',
    pages: 'log-events.md',
    patterns: [/^\| <a id="([\w-]+)"/gm],
    sample: 'extent-corrupt',
  },
  { what: 'metric', pages: 'metrics.md', patterns: [/^\| `(\w+)/gm], sample: 'sluice_build_info' },
]

test.each(surfaces)('every $what name in the old vocabulary is deprecated', (surface) => {
  const cwd = join(root, 'docs/reference')
  const found = globSync(surface.pages, { cwd }).flatMap((page) => {
    const text = readFileSync(join(cwd, page), 'utf8')
    const matches = surface.patterns.flatMap((pattern) => [...text.matchAll(pattern)])
    return matches.map(([, name = '']) => ({ page, name }))
  })
  expect(found.filter(({ name }) => isOld(name))).toEqual([])
  expect(found.map(({ name }) => name)).toContain(surface.sample)
})

test('every JSON key of the HTTP API in the old vocabulary is deprecated, in favor of a key beside it', () => {
  const [undeprecated, replacements] = [new Set<string>(), new Set<string>()]
  JSON.stringify(endpoints, (key, value: Record<string, Schema>) => {
    if (key !== 'properties') return value
    for (const [name, { deprecated, description }] of Object.entries(value)) {
      if (deprecated !== true && isOld(name)) undeprecated.add(name)
      if (deprecated !== true) continue
      const [, standard = ''] = /Use (\w+)/.exec(description ?? '') ?? []
      expect(value, name).toHaveProperty(standard)
      replacements.add(standard)
    }
    return value
  })
  expect([...replacements]).toContain('stuck')
  expect([...undeprecated]).toEqual([])
})

test.each([...standardSettingNames])('the setting %s can also be given as %s', (key, standard) => {
  const value = key.endsWith('.enable') ? true : 7
  const layers = [key, standard].flatMap((name) => [
    { source: 'file', where: 'a file', values: { [name]: String(value) } },
    environmentLayer({ [`SLUICE_${name.replaceAll('.', '_').toUpperCase()}`]: String(value) }, [])
      .layer,
  ])
  for (const layer of layers)
    expect(parseSettings([layer])).toMatchObject({ ok: true, settings: { [key]: value } })
})

test.each([...standardSettingNames])('%s is ignored beside %s, with a warning', (key, standard) => {
  const [ignored, used] = key.endsWith('.enable') ? [true, false] : [7, 8]
  const values = { [standard]: String(used), [key]: String(ignored) }
  expect(parseSettings([{ source: 'file', where: 'a file', values }])).toMatchObject({
    settings: { [key]: used },
    warnings: [`Setting ${key} in a file is ignored, because ${standard} takes precedence.`],
  })
})

test.each([...standardSettingNames].flat())(
  'a dynamic change of %s is rejected as static',
  (key) => {
    expect(settingOf({ type: 'broker', name: '1' }, key)).toMatchObject({
      code: 'INVALID_CONFIG',
      message: expect.stringContaining(`${key} is a static setting`) as unknown,
    })
  },
)
