/**
 * Runs each script in `golden/raft` against one Raft node, and compares the requests, responses, writes and state with
 * the recorded output. `REWRITE=1` updates the files.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { RaftScript } from './raft-script.ts'

const directory = new URL('./raft/', import.meta.url)

function play(script: string): string {
  const subject = new RaftScript()
  return script
    .split(/\n\n+/)
    .filter((block) => block.trim() !== '')
    .map((block) => {
      const [commands = ''] = block.split('\n----\n')
      return `${commands.trimEnd()}\n----\n${subject.play(commands)}\n`
    })
    .join('\n')
}

for (const file of readdirSync(directory)) {
  test(`golden raft/${file}`, () => {
    const path = new URL(file, directory)
    const want = readFileSync(path, 'utf8')
    const got = play(want)
    if (process.env['REWRITE'] === '1') writeFileSync(path, got)
    else expect(got).toBe(want)
  })
}
