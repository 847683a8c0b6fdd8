/** Builds the error reference from the tables of error codes and the comments on their entries. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { errorCodes, isRetriable, outcomeOf } from '../../src/protocol/core/api/error-code.ts'
import { schemaErrorNumbers } from '../../src/protocol/core/api/schema-errors.ts'
import { errorNumbers } from '../../src/protocol/kafka/core/error-numbers.ts'
import { clientCodes } from '../../src/client/errors.ts'
import { code, type Page, referencePage, root, table, undescribed } from './page.ts'

const sources = [
  'protocol/core/api/error-code.ts',
  'protocol/core/api/schema-errors.ts',
  'client/errors.ts',
]

const introduction = `A failed SDK call rejects with a \`SluiceError\`, and \`sluice --json\` prints the same \`code\`. Match on the code, never on the message.
[Error handling](../build/error-handling.md) explains what the SDK retries automatically.

- **Retriable** (\`isRetriable\`): the same request may succeed later.
- **Outcome** (\`outcome\`): \`refused\` means that the request had no effect. \`unknown\` means that it may have taken effect, or still may.
- **Kafka code**: the number that Kafka clients receive. A code that Kafka lacks is sent as a Kafka code that makes clients react correctly.`

export function errorsPage(): Page {
  const descriptions = new Map(sources.flatMap(commentsIn))
  const describe = (name: string): string => descriptions.get(name) ?? ''
  const yesOrNo = (value: boolean): string => (value ? 'yes' : 'no')
  const clusterCodes = errorCodes.filter((name) => !(name in schemaErrorNumbers)).toSorted()
  const blocks = [
    '# Error codes',
    introduction,
    '## SDK errors',
    'The SDK raises these itself. Their `outcome` is `unknown` if a request may already have reached a broker.',
    table(
      ['Code', 'Retriable', 'Description'],
      Object.entries(clientCodes).map(([name, is]) => [code(name), yesOrNo(is), describe(name)]),
    ),
    '## Cluster errors',
    table(
      ['Code', 'Retriable', 'Outcome', 'Kafka code', 'Description'],
      clusterCodes.map((name) => [
        code(name),
        yesOrNo(isRetriable(name)),
        outcomeOf(name),
        String(errorNumbers[name]),
        describe(name),
      ]),
    ),
    '## Schema registry errors',
    'None of these is retriable. The REST API returns the number as `error_code`; its first three digits are the HTTP status.',
    table(
      ['Code', 'Number', 'Description'],
      Object.entries(schemaErrorNumbers).map(([name, number]) => [
        code(name),
        String(number),
        describe(name),
      ]),
    ),
  ]
  const all = [...errorCodes, ...Object.keys(clientCodes)]
  return referencePage('errors', blocks, undescribed(all.map((name) => [name, describe(name)])))
}

/** Extracts the doc comment above each `CODE:` entry of a source file. */
function commentsIn(path: string): readonly (readonly [string, string])[] {
  const text = readFileSync(join(root, 'src', path), 'utf8')
  return Array.from(
    text.matchAll(/\/\*\*((?:(?!\*\/)[^])*)\*\/\s+([A-Z_]+):/g),
    ([, comment = '', name = '']) => [name, comment.replaceAll(/\s*\n\s*\*?\s*/g, ' ').trim()],
  )
}
