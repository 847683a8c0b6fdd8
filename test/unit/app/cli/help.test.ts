/** Tests the output of `sluice --help`. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { commands } from '../../../../src/app/cli/command-table.ts'

test('the help lists every command once under a task, everyday ones first and options last', () => {
  const help = execFileSync(process.execPath, ['src/app/cli/main.ts', '--help'], {
    encoding: 'utf8',
  })
  const sections = help.split('\n\n').map((section) => ({
    heading: section.split('\n')[0],
    names: Array.from(section.matchAll(/^ {2}([a-z][\w-]*) {2}/gm), ([, name = '']) => name),
  }))
  const groups = sections.filter(({ names }) => names.length > 0)
  expect(groups.flatMap(({ names }) => names).toSorted()).toEqual(
    [...Object.keys(commands), 'completion'].toSorted(),
  )
  expect(groups.slice(0, 2)).toEqual([
    { heading: 'Get started:', names: ['dev', 'cluster', 'console', 'completion'] },
    {
      heading: 'Topics and records:',
      names: ['topic', 'produce', 'consume', 'group', 'transaction'],
    },
  ])
  expect(groups.map(({ heading }) => heading)).not.toContain('Commands:')
  expect(help.indexOf('\nOptions:')).toBeGreaterThan(help.indexOf('\nRun and maintain nodes:'))
})
