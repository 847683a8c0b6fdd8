/**
 * Runs the idempotent producer scripts and compares their output with the golden files. `REWRITE=1` updates the files.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ProducersScript } from './producers-script.ts'

const directory = new URL('.', import.meta.url)

function play(text: string): string {
  const script = new ProducersScript()
  const blocks = text.split(/\n\n+/).filter((block) => block.trim() !== '')
  const played = blocks.map((block) => {
    const [commands = ''] = block.split('\n----\n')
    return `${commands.trimEnd()}\n----\n${script.play(commands)}\n`
  })
  return played.join('\n')
}

for (const file of readdirSync(directory).filter((name) => name.endsWith('.txt')))
  test(`golden producers/${file}`, () => {
    const path = new URL(file, directory)
    const want = readFileSync(path, 'utf8')
    const got = play(want)
    if (process.env['REWRITE'] === '1') writeFileSync(path, got)
    else expect(got).toBe(want)
  })
