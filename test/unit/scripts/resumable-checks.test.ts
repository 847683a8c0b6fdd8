/** Runs the engine of `npm run release:check` in a temporary repository. */
import { execSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runResumable } from '../../../scripts/resumable-checks.ts'

test('a run repeats only the checks that have not passed on this commit', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'sluice-release-check-'))
  onTestFinished(() => {
    rmSync(cwd, { recursive: true })
  })
  const commit = 'git add . && git -c user.name=a -c user.email=a@example.com commit -qm next'
  execSync(`git init -qb main && mkdir .cache && echo .cache > .gitignore && ${commit}`, { cwd })
  const checks = { a: 'printf a >> .cache/ran; test -e .cache/fixed', b: 'printf b >> .cache/ran' }
  const run = (...args: string[]): string =>
    Object.values(runResumable(checks, cwd, args)).join(' ')

  expect(run('a')).toMatch(/^1 a +FAILED on \w{8}.*\nb +not run\n0 of 2/)
  expect(run()).toMatch(/^1 a +FAILED.*\nb +passed/)
  execSync('touch .cache/fixed', { cwd })
  expect(run()).toMatch(/^0 .*2 of 2/s)
  execSync(`touch one && ${commit} && touch two`, { cwd })
  expect(run('--status')).toMatch(/^1 a +not run \(passed on/)
  expect(run()).toMatch(/^2 The checkout differs/)
  expect(run('c')).toMatch(/^2 There is no check c/)
  expect(readFileSync(join(cwd, '.cache/ran'), 'utf8')).toBe('aaba')
})
