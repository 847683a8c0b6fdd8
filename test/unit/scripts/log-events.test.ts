/** The check behind the reference of log events. `npm run docs -- --check` applies it to the source. */
import { expect, test } from 'vitest'
import { info, type LogEvents, warn } from '../../../scripts/docs/log-events/entry.ts'
import { catalogProblems } from '../../../scripts/docs/log-events/page.ts'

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
  const problems = catalogProblems(catalog, new Map([['src/log/disk.ts', source]]))
  expect(problems).toEqual(expected.map((text) => expect.stringContaining(text) as unknown))
})
