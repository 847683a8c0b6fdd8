/** Runs the engine of `npm run release:check` in a temporary repository. */
import { execSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runResumable } from '../../../scripts/resumable-checks.ts'

const commit = 'git add . && git -c user.name=a -c user.email=a@example.com commit -qm next'

function createRepository(): string {
  const cwd = mkdtempSync(join(tmpdir(), 'sluice-release-check-'))
  onTestFinished(() => {
    rmSync(cwd, { recursive: true })
  })
  execSync(`git init -qb main && mkdir .cache && echo .cache > .gitignore && ${commit}`, { cwd })
  return cwd
}

test('a pass holds until an input or the command changes, apart from the version', () => {
  const cwd = createRepository()
  const check = { command: 'true', inputs: ['package.json', 'code.ts'] }
  const holdsAfter = (change: string, command = check.command): boolean => {
    expect(runResumable({ check }, cwd, []).status).toBe(0)
    execSync(`${change} && ${commit}`, { cwd })
    return runResumable({ check: { ...check, command } }, cwd, ['--status']).status === 0
  }
  const setVersion = (version: string): string => `echo '  "version": "${version}",' > package.json`

  expect(holdsAfter('echo 1 > notes')).toBe(true)
  expect(holdsAfter('echo 2 > notes', 'true --more')).toBe(false)
  expect(holdsAfter(`echo 1 > code.ts && ${setVersion('1.0.0-dev')}`)).toBe(false)
  expect(holdsAfter(setVersion('1.0.0'))).toBe(true)
  expect(holdsAfter(`echo '  "level": "2.0.0",' >> package.json`)).toBe(false)
  expect(holdsAfter(`echo '  version: 2,' >> code.ts`)).toBe(false)
  expect(holdsAfter('rm code.ts')).toBe(false)
})

test('a result is discarded if the checkout changes during its check', () => {
  const cwd = createRepository()
  const checks = { check: { command: 'touch edited' } }
  expect(runResumable(checks, cwd, []).status).toBe(2)
  expect(runResumable(checks, cwd, ['--status']).summary).toMatch(/^check +not run\n/)
})

test('a run repeats only the checks that have not passed on this commit', () => {
  const cwd = createRepository()
  const checks = {
    a: { command: 'printf a >> .cache/ran; test -e .cache/fixed' },
    b: { command: 'printf b >> .cache/ran' },
  }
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
