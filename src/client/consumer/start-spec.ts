/** Where a reader starts. */
import { type Offset } from '../../base/id.ts'
import { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'

/** An offset, or the result of an offset lookup. */
export type StartSpec = OffsetSpec | { readonly type: 'offset'; readonly offset: Offset }
