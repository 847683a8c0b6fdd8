/** As in protoc, only a line feed ends a `//` comment of a .proto file. */
import { expect, test } from 'vitest'
import { linkProto } from '../../../../../src/features/schemas/core/protobuf/link.ts'

const lines = ['syntax = "proto3";', 'message A {}', '// An order.', 'message B {}', '']

function typesOf(text: string, isNew = true): readonly string[] {
  return [...linkProto({ text, imports: [] }, { isNew }).types.keys()].filter((name) =>
    ['A', 'B'].includes(name),
  )
}

test.each([lines.join('\r'), `${lines.join('\r')}\n`])(
  'a comment that hides the rest of %j is rejected, unless the schema is already stored',
  (text) => {
    expect(() => typesOf(text)).toThrow(/comment hides the rest of the file.*LF or CRLF/)
    expect(typesOf(text, false)).toEqual(['A'])
  },
)

test.each([lines.join('\r\n'), `${lines.toSpliced(2, 1).join('\r')}// End.\r`])(
  'carriage returns hide nothing in %j',
  (text) => {
    expect(typesOf(text)).toEqual(['A', 'B'])
  },
)
