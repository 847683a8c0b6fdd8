/** Every warning and caveat has a kind, and those that are not harmless can only become fewer. */
import { expect, test } from 'vitest'
import { catalog } from '../../../scripts/docs/log-events/page.ts'
import { type Caveat, caveatProblems } from '../../../scripts/docs/warnings/find-caveats.ts'
import { listWarnings } from '../../../scripts/docs/warnings/page.ts'
import { sourceWarnings } from '../../../scripts/docs/warnings/source-warnings.ts'

const { warnings, problems } = listWarnings()

test('each warning of the source and each caveat of the manual has a kind', () => {
  expect(problems).toEqual([])
  const various = Object.keys(catalog).filter((name) => catalog[name]?.kind === 'various')
  // The scanner knows the calls that give these events their reasons.
  expect(various).toEqual(['ambiguous-argument', 'connector-advice'])
})

test('the known faults only become fewer', () => {
  const faults = warnings.filter(({ kind }) => kind === 'known-fault')
  // Remove a line with its fix. Never add one: compute the right result, wait, or reject the call.
  expect(faults.map(({ origin, meaning }) => (origin === 'manual' ? meaning : origin))).toEqual([])
})

test.each([
  "shell.warn({ code: 'CONFIG_WARNING', message })",
  "if (isLate) shell.note(\n  'Late records were dropped.',\n)",
  'for (const problem of found) shell.note(problem)',
  "cluster.ignored.warn('ttlMs has no effect')",
  'cluster.ignored.warnAmbiguous(reason)',
  'process.emitWarning(message)',
  'session.advise(message)',
  'export function limitWarnings(): string[] {',
  'const warnings = topics.map(describe)',
])('%j needs a declaration of its own, with a known kind', (code) => {
  const scan = (before: string) => sourceWarnings('src/app/cli/new.ts', `${before}\n${code}`)
  expect(scan('').problems).toHaveLength(1)
  expect(scan('// @warning fine: It is.').problems).toHaveLength(1)
  expect(scan('// @warning waits: It waits.\nprocess.emitWarning(other)').problems).toHaveLength(1)
  expect(scan('// @warning waits: It waits.')).toMatchObject({
    warnings: [{ kind: 'waits', meaning: 'It waits.' }],
    problems: [],
  })
})

test.each([
  ['Under load, a record can be lost.', 1],
  ['| Case | The job is\nskipped **with a warning**. |', 1],
  ['It works. Old [rows](a.md) are dropped. A retry may run twice.', 2],
  ['The broker silently uses the default.', 1],
  ['The group loses its offsets.', 1],
  ['No acknowledged record is lost, and a restart loses no job.', 0],
  ['## Records can be lost\n\n```ts\n// A record can be lost.\n```', 0],
])('%j has %i unlisted caveats', (markdown, count) => {
  expect(caveatProblems([], new Map([['a.md', markdown]]))).toHaveLength(count)
})

test('a listed caveat may be reworded or moved, and its entry goes with it', () => {
  const listed: Caveat[] = [{ kind: 'requested', mentions: /acks=1/, meaning: 'One replica.' }]
  for (const text of ['With `acks=1`, records can be lost.', 'A failover may lose it if acks=1.'])
    expect(caveatProblems(listed, new Map([['b.md', text]]))).toEqual([])
  expect(caveatProblems(listed, new Map())).toEqual([expect.stringContaining('One replica.')])
})
