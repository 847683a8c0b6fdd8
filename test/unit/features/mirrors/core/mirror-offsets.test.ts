/** Tests when an offset from a mirror's source cluster replaces the locally committed offset. */
import { expect, test } from 'vitest'
import { acceptsMirroredOffset } from '../../../../../src/features/mirrors/core/group-offsets.ts'

test.each([
  ['a new group', undefined, 5, true],
  ['a group that advanced at the source', { offset: 5, mirroredOffset: 5 }, 9, true],
  ['a group that was rewound at the source', { offset: 5, mirroredOffset: 5 }, 2, true],
  ['a group that was deleted at the source', { offset: 5, mirroredOffset: 5 }, undefined, true],
  ['a group that advanced here', { offset: 9, mirroredOffset: 5 }, 6, false],
  ['a group that advanced here and was overtaken', { offset: 9, mirroredOffset: 5 }, 10, true],
  [
    'a group that advanced here and was deleted there',
    { offset: 9, mirroredOffset: 5 },
    undefined,
    false,
  ],
  ['a group that was rewound here', { offset: 2, mirroredOffset: 5 }, 5, false],
  ['an equal offset that an older release mirrored', { offset: 5 }, 5, true],
  ['a lower offset that an older release mirrored', { offset: 5 }, 9, true],
])('whether %s gets the source’s offset', (_, local, sourceOffset, accepts) => {
  expect(acceptsMirroredOffset(local, sourceOffset)).toBe(accepts)
})
