/** Runs the script from `sluice completion` in a real bash. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { sluice } from '../processes/command.ts'

test('bash completes commands, subcommands and options from the word at the cursor', async () => {
  const { stdout: script } = await sluice(['completion', 'bash'])
  const complete = (...words: readonly string[]): readonly string[] => {
    const invoke = 'COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _sluice; echo "${COMPREPLY[@]}"'
    const args = ['-c', `${script}\n${invoke}`, 'bash', 'sluice', ...words]
    return execFileSync('bash', args, { encoding: 'utf8' }).trim().split(' ')
  }
  expect(complete('top')).toEqual(['topic', 'top'])
  expect(complete('topic', 'cr')).toEqual(['create'])
  expect(complete('--json', 'topic', 'create', 'orders', '--part')).toEqual(['--partitions'])
  expect(complete('topic', 'create', 'orders', '--boot')).toEqual(['--bootstrap'])
  expect(complete('cluster', 'st')).toEqual(['status', 'start', 'stop'])
})
