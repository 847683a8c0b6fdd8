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

test('a check passes only with all of its parts, and resumes after those that passed', () => {
  const cwd = createRepository()
  const command = 'part() { printf $1 >> .cache/ran; test ! -e .cache/$1; }; part'
  const checks = { a: { command, parts: ['x', 'y', 'z'] } }
  const run = (...args: string[]): string =>
    Object.values(runResumable(checks, cwd, args)).join(' ')

  expect(run('a:y')).toMatch(/^1 a +incomplete .* 1 of 3 parts passed\n0 of 1/)
  execSync('touch .cache/x', { cwd })
  expect(run('a')).toMatch(/^1 a +FAILED .* 2 of 3 parts/)
  execSync('rm .cache/x', { cwd })
  expect(run()).toMatch(/^0 a +passed/)
  expect(run('a:w')).toMatch(/^2 There is no check a:w.* a:x, a:y, a:z/)
  expect(readFileSync(join(cwd, '.cache/ran'), 'utf8')).toBe('yxzx')
})

test('a check without inputs survives the commit of its result, but no other change', () => {
  const origin = createRepository()
  const checks = { stage: { command: 'true' } }
  const setVersion = (version: string): string =>
    `echo '"version": "${version}"' > package.json && ${commit}`
  execSync(setVersion('1.0.0-dev'), { cwd: origin })
  for (const arg of ['stage', '--save']) runResumable(checks, origin, [arg])
  execSync(`${commit} && git clone -q . .cache/clone`, { cwd: origin })
  const cwd = join(origin, '.cache/clone')

  expect(runResumable(checks, cwd, ['--status']).status).toBe(0)
  execSync(setVersion('1.0.0'), { cwd })
  expect(runResumable(checks, cwd, ['--status']).status).toBe(1)
})

test('saved passes and failures hold in another clone until an input changes', () => {
  const origin = createRepository()
  const inputs = ['code.ts']
  const checks = { a: { command: 'true', inputs }, b: { command: 'test -e .cache', inputs } }
  execSync('rmdir .cache', { cwd: origin })
  for (const arg of ['b', 'a', '--save']) runResumable(checks, origin, [arg])
  execSync(`${commit} && git clone -q . .cache/clone`, { cwd: origin })
  const cwd = join(origin, '.cache/clone')
  const status = (): string => runResumable(checks, cwd, ['--status']).summary

  expect(status()).toMatch(/^a +passed.*\nb +FAILED/)
  execSync('mkdir .cache', { cwd })
  expect(runResumable(checks, cwd, ['b']).status).toBe(0)
  execSync(`touch code.ts && ${commit}`, { cwd })
  expect(status()).toMatch(/^a +not run.*\nb +not run/)
})
