/** What the schema registry adds to the console. */
import type { ConsoleFeature, SchemaChoice, SchemaChoices } from '../../console/console-feature.ts'
import { Schemas } from './console/schemas.tsx'
import { Subject } from './console/subject.tsx'
import { TopicSchemasTab } from './console/topic-schemas.tsx'
import { SchemaBadge } from './console/version-table.tsx'
import { typeNames } from './console/schema-text.ts'
import { useQuery } from '../../console/use-query.ts'
import { callApi } from '../../console/api.ts'
import type { VersionRow } from './endpoints.ts'

const endpoint = 'GET /topics/{topic}/schemas'

export const schemas: ConsoleFeature = {
  pages: [
    {
      name: 'schemas',
      before: 'groups',
      icon: 'M9 4C4 4 9 12 4 12c5 0 0 8 5 8M15 4c5 0 0 8 5 8-5 0 0 8-5 8',
      render: (name, tab) =>
        name === undefined ? <Schemas /> : <Subject key={name} name={name} tab={tab} />,
    },
  ],
  topicTabs: [
    { name: 'schemas', label: 'Schemas', render: ({ name }) => <TopicSchemasTab topic={name} /> },
  ],
  schemas: {
    Badge: SchemaBadge,
    useChoices: (topic, everyMs) => {
      const result = useQuery(endpoint, { name: topic }, everyMs)
      return { ...result, value: result.value && choicesOf(result.value) }
    },
    loadChoices: async (topic) => choicesOf(await callApi(endpoint, { name: topic })),
  },
}

function choicesOf({
  key,
  value,
}: Readonly<Record<'key' | 'value', readonly VersionRow[]>>): SchemaChoices {
  const choiceOf = ({ id, type, subject, version }: VersionRow): SchemaChoice => ({
    id,
    label: `${typeNames[type]}: ${subject}, version ${version}`,
    hasMessages: type === 'PROTOBUF',
  })
  return { key: key.map(choiceOf), value: value.map(choiceOf) }
}
