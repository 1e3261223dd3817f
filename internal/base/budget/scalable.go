package budget

// fixedBytes is about what an idle node takes of a limit on its memory or address space: code, stacks and the
// structures of the runtime.
const fixedBytes = 128 << 20

// ScalableBytes is the memory that is divided among the budgets outside of Node.Memory: the metadata, request buffers
// and fetch sessions. Without the deduction, a small node could not have all of them full at once.
func (p Process) ScalableBytes() int64 { return max(p.MemoryBytes-fixedBytes, p.MemoryBytes/4*3) }
