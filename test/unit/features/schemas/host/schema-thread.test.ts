/** The worker thread in which a node checks schemas. */
import { expect, test } from 'vitest'
import { threadSchemaChecker } from '../../../../../src/features/schemas/host/schema-thread.ts'

test('a runaway check is terminated without blocking the event loop, and the next check succeeds', async () => {
  const checker = threadSchemaChecker(
    new URL('../../../../../src/features/schemas/host/checker-program.ts', import.meta.url),
    2000,
  )
  const source = (schema: object) =>
    ({ type: 'JSON', text: JSON.stringify(schema), imports: [] }) as const
  const schema = source({ patternProperties: { '^(a+)+$': true } })
  const earlier = [
    {
      version: 1,
      source: source({ properties: { [`${'a'.repeat(60)}!`]: true } }),
      checksBackward: true,
      checksForward: false,
    },
  ]
  expect(await checker({ type: 'compare', schema, earlier })).toMatchObject({
    code: 'INVALID_SCHEMA',
    message: 'The schema could not be checked: that takes more than 2000 ms.',
  })
  expect(
    await checker({ type: 'identify', schema: { type: 'AVRO', text: ' "int" ' } }),
  ).toMatchObject({ value: { texts: ['"int"'] } })
})
