/** Checks the budgets of `npm run release:check`, and runs its engine in a temporary repository. */
import { execSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  type Check,
  runChecks,
  type RunOptions,
  totalMinutes,
} from '../../../scripts/check-budgets.ts'
import { stages } from '../../../scripts/check-stages.ts'
import { checks, minutesMax } from '../../../scripts/release-check.ts'

const commit = 'git add . && git -c user.name=a -c user.email=a@example.com commit -qm next'

function createRepository(): string {
  const cwd = mkdtempSync(join(tmpdir(), 'sluice-release-check-'))
  onTestFinished(() => {
    rmSync(cwd, { recursive: true })
  })
  execSync(`git init -qb main && mkdir .cache && echo .cache > .gitignore && ${commit}`, { cwd })
  return cwd
}

function checkOf(name: string, minutes: number, ...commands: string[]): Check {
  return { name, minutes, commands: () => commands }
}

/** Returns the exit status, followed by the output without the commands. */
async function run(list: Check[], root: string, options?: Partial<RunOptions>): Promise<string> {
  const lines: string[] = []
  const print = (line: string): void => {
    if (!line.startsWith('\n===')) lines.push(line)
  }
  const status = await runChecks(list, { root, seed: 7, names: [], minutesMax, print, ...options })
  return `${status} ${lines.join('\n')}`
}

function firstCommands(seed: number): string[] {
  return checks.map(({ commands, minutes }) => commands({ seed, minutes })[0])
}

test('the budgets add up to two hours, with five minutes to spare', () => {
  expect(minutesMax).toBe(120)
  expect(totalMinutes(checks)).toBeLessThanOrEqual(minutesMax - 5)
})

test('a release runs all that CI leaves out, and chaos on containers', () => {
  const commands = firstCommands(1).join('\n')
  expect(commands).toContain('./scripts/test --all --full\n')
  for (const { name, tier } of stages)
    if (tier === 'release') expect(commands).toContain(`--stage ${name}`)
  expect(commands).toContain('npm run chaos -- --each --seed 1\n')
  expect(commands).toMatch(/kafka-clients\S+ \S+kafka-tools\S+ \S+languages/)
})

test('the seed determines the sample', () => {
  expect(firstCommands(1)).toEqual(firstCommands(1))
  expect(firstCommands(1)).not.toEqual(firstCommands(2))
})

describe.runIf(process.platform === 'linux')('a run', () => {
  test('repeats only the named checks, or those that have not passed on this commit', async () => {
    const cwd = createRepository()
    const list = [
      checkOf('a', 1, 'printf a >> .cache/ran; test -e .cache/fixed'),
      checkOf('b', 1, 'printf b >> .cache/ran'),
    ]

    expect(await run(list, cwd, { names: ['a'] })).toMatch(
      /^1 a +FAILED .* seed 7\n {2}failed: printf a.*\nb +not run\n0 of 2/,
    )
    expect(await run(list, cwd)).toMatch(/^1 a +FAILED.*\nb +passed/s)
    execSync('touch .cache/fixed', { cwd })
    expect(await run(list, cwd)).toMatch(/^0 .*2 of 2/s)
    expect(await run(list, cwd, { names: ['b'] })).toMatch(/^0 .*2 of 2/s)
    execSync(`touch one && ${commit}`, { cwd })
    expect(await run(list, cwd, { names: ['b'] })).toMatch(/^0 a +not run.*1 of 2/s)
    expect(readFileSync(join(cwd, '.cache/ran'), 'utf8')).toBe('aababb')
  })

  test('discards a result if the checkout changes during its check', async () => {
    const cwd = createRepository()
    const list = [checkOf('a', 1, 'touch edited'), checkOf('b', 1, 'true')]
    expect(await run(list, cwd)).toMatch(/^2 The checkout differs/)
    rmSync(join(cwd, 'edited'))
    expect(await run(list, cwd, { names: ['b'] })).toMatch(/^0 a +not run\n/)
  })

  test('starts a further part only if it fits the budget, also after a failure', async () => {
    const list = [checkOf('a', 1, 'false', 'true'), checkOf('b', 0.005, 'sleep 0.2', 'false')]
    expect(await run(list, createRepository())).toMatch(
      /^1 a +FAILED .* 2 of 2 parts\n.*\nb +passed .* 1 of 2 parts/,
    )
  })

  test('shrinks the samples when less time is left than their budgets', async () => {
    const granted: number[] = []
    const commands: Check['commands'] = ({ minutes }) => {
      granted.push(minutes)
      return ['true']
    }
    const list = [{ name: 'a', minutes: 30, commands }, checkOf('b', 90, 'true')]
    await run(list, createRepository(), { minutesMax: 60 })
    expect(granted).toEqual([expect.closeTo(15, 0)])
  })

  test('ends at its deadline, even if a command ignores SIGTERM', async () => {
    const list = [checkOf('a', 1, "trap '' TERM; sleep 600"), checkOf('b', 1, 'true')]
    expect(await run(list, createRepository(), { minutesMax: 0.02 })).toMatch(
      /^1 a +FAILED.*\n {2}timed out: trap.*\nb +not run/,
    )
  })
})
