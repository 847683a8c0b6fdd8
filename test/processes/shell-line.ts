/** Runs the command lines that docs and messages tell users to type, parsed by a real shell. */
import { spawnSync } from 'node:child_process'
import { expect } from 'vitest'
import { sluice } from './command.ts'

interface ShellOptions {
  readonly bootstrap: string
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
}

/**
 * This `sluice` shell function only reports its arguments and stdin, so that the command can run in a pooled process.
 */
const functions = `sluice() { printf '%s\\0' "$@" >&3; cat >&3; }; npx() { "$@"; }`

/** Runs a line that has at most one `sluice` command, at its end. Expects it to succeed, and returns its stdout. */
export async function runShellLine(
  line: string,
  { bootstrap, cwd = process.cwd(), env = {} }: ShellOptions,
): Promise<string> {
  const shell = spawnSync('sh', ['-c', `${functions}; ${line}`], {
    cwd,
    env: { ...process.env, ...env },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  })
  const words = (shell.output[3] ?? '').split('\0')
  const input = words.pop() ?? ''
  const { status, stdout, stderr } =
    words.length === 0
      ? shell
      : await sluice(['--bootstrap', bootstrap, ...words], { input, cwd, env })
  expect(status, `${line}\n${stdout}${stderr}`).toBe(0)
  return stdout
}
