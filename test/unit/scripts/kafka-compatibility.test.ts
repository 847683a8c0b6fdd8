/** Compares the compatibility page with Kafka's own lists: whatever Sluice lacks must be listed with a consequence. */
import { expect, test } from 'vitest'
import { compatibilityPage } from '../../../scripts/docs/kafka-compatibility.ts'
import { fromKafka } from '../../../src/config/kafka-names.ts'
import { isSettingKey } from '../../../src/config/settings/topic-settings.ts'
import { ignoredDoc } from '../../../src/config/define.ts'
import { settingOf } from '../../../src/cluster/controller/core/config/check.ts'
import { kafkaApis } from '../../../src/protocol/kafka/core/apis/table.ts'
import { kafkaList } from '../../golden/config/kafka-lists.ts'

const { text, problems } = compatibilityPage()

/** The text from one heading up to the next of the same or a higher level. */
function section(heading: string): string {
  const [, rest = ''] = text.split(`\n${heading}\n`)
  return rest.split(new RegExp(`^#{1,${heading.indexOf(' ')}} `, 'm'))[0] ?? ''
}

/** The table rows of a section whose last cell is filled. */
function explainedRows(heading: string): readonly string[][] {
  const lines = section(heading)
    .split('\n')
    .filter((line) => line.startsWith('| '))
  return lines.map((line) => line.slice(2, -2).split(' | ')).filter((cells) => cells.at(-1) !== '')
}

function namesIn(markdown: string): readonly string[] {
  return Array.from(markdown.matchAll(/`([^`]+)`/g), ([, name = '']) => name)
}

function explainedSettings(...headings: readonly string[]): readonly string[] {
  return headings.flatMap(explainedRows).flatMap(([first = '']) => namesIn(first))
}

test('every API is served in all of Kafka’s versions, or listed with a consequence', () => {
  const differing = kafkaList('apis').filter(([key, , versions]) => {
    const api = kafkaApis.find(({ schema }) => String(schema.key) === key)
    return (api?.versions ?? api?.schema.versions) !== versions
  })
  const explained = explainedRows('## APIs').filter(([key = '']) => /^\d+$/.test(key))
  expect(explained.map(([, name]) => name)).toEqual(
    expect.arrayContaining(differing.map(([, name]) => name)),
  )
  expect(differing.map(([, name]) => name)).toContain('CreateDelegationToken')
  expect(problems).toEqual([])
})

test('every broker setting is either implemented or listed once with a consequence', () => {
  const listed = [
    ...explainedSettings('### Settings with another name', '### Ignored broker settings'),
    ...namesIn(section('### Settings that stop a node')),
  ]
  const lacking = kafkaList('broker').flatMap(([key = '']) => (isSettingKey(key) ? [] : key))
  expect(listed.toSorted()).toEqual(lacking.toSorted())
})

test.each(['topic', 'group'] as const)(
  'every %s setting is either implemented or listed with a consequence',
  (type) => {
    const listed = explainedSettings(
      '### Ignored topic and group settings',
      '### Rejected topic and group settings',
    )
    const keys = kafkaList(type).map(([key = '']) => key)
    const lacking = keys.filter((name) => {
      const found = settingOf({ type, name: 'x' }, fromKafka(type, { name, value: null }).name)
      return !found.ok || found.setting.doc === ignoredDoc
    })
    expect(keys.filter((key) => listed.includes(key))).toEqual(lacking)
  },
)
