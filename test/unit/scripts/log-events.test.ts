/** The check behind the reference of log events. `npm run docs -- --check` applies it to the source. */
import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { info, type LogEvents, warn } from '../../../scripts/docs/log-events/entry.ts'
import { aliasProblems, catalogProblems } from '../../../scripts/docs/log-events/page.ts'
import { standardEventNames } from '../../../src/engine/ports/log-event-names.ts'

const full = { 'disk-full': warn('waits', 'The disk is full.', 'Free some space.') }

test.each<[string, LogEvents, string, string[]]>([
  ['a listed event passes', full, "this.#telemetry.log(\n'warn',\n'disk-full', {})", []],
  ['a computed level passes', full, "telemetry.log(isLow ? 'warn' : 'info', 'disk-full')", []],
  ['an unlisted event fails', {}, "telemetry.log('debug', 'new-one')", ['logs new-one']],
  ['a destructured log is found', {}, "log('warn', 'new-one')", ['logs new-one']],
  ['a computed name fails', {}, "telemetry.log('warn', event, {})", ['Pass a literal name']],
  ['an event that nothing logs fails', full, '', ['nothing logs it']],
  ['a lower level fails', full, "telemetry.log('info', 'disk-full')", ['is logged as info']],
  [
    'a warning that is listed as info, without advice, fails',
    { 'disk-full': info('The disk is full.') },
    "telemetry.log('warn', 'disk-full')",
    ['is logged as warn'],
  ],
  [
    'empty advice fails',
    { 'disk-full': warn('waits', 'The disk is full.', '') },
    "telemetry.log('warn', 'disk-full')",
    ['the advice for disk-full'],
  ],
])('%s', (_, catalog, source, expected) => {
  const problems = catalogProblems(catalog, new Map([['src/engine/disk.ts', source]]))
  expect(problems).toEqual(expected.map((text) => expect.stringContaining(text) as unknown))
})

test.each([
  ['disk-full', 'disk-exhausted', []],
  ['disk-ful', 'disk-exhausted', ['disk-ful has a standard name, but is not in the catalog']],
  ['disk-full', 'disk-low', ['disk-low names two events']],
])('the standard name of %s is %s: %j', (name, standard, expected) => {
  const catalog = { ...full, 'disk-low': info('The disk is filling.') }
  expect(aliasProblems(catalog, new Map([[name, standard]]))).toEqual(expected)
})

test('no page names an event only by its deprecated name', () => {
  const docs = new URL('../../../docs/', import.meta.url)
  const found = globSync('**/*.md', { cwd: docs }).flatMap((page) => {
    const text = readFileSync(new URL(page, docs), 'utf8')
    return [...standardEventNames]
      .filter(([name, standard]) => text.includes(`\`${name}\``) && !text.includes(standard))
      .map(([name, standard]) => `${page}: replace ${name} with ${standard}`)
  })
  expect(found).toEqual([])
})
