//! The byte formats of changes of several partitions, and of their conditions.

use quorate_wire::codec;

use crate::{Comparison, Filter, Operand, PartitionChange, PartitionChoice, RelativeTime};

codec!(enum PartitionChange {
    0 = Replace { replaced, temporary, properties },
    1 = Modify { names, properties },
    2 = Distribute { names, distribution },
    3 = Drop { temporary, if_exists, choice, force },
    4 = DropTemporary,
    5 = Merge { key, between },
});
codec!(enum PartitionChoice {
    0 = Named(names), 1 = Batch { start, end, every }, 2 = Where(filter),
});

codec!(enum Filter {
    0 = Compare { left, comparison, right },
    1 = Like { operand, negated, pattern },
    2 = In { operand, negated, list },
    3 = IsNull { operand, negated },
    4 = And(parts),
    5 = Or(parts),
    6 = Not(inner),
});
codec!(enum Comparison {
    0 = Equal, 1 = NotEqual, 2 = Less, 3 = LessOrEqual, 4 = Greater, 5 = GreaterOrEqual,
});
codec!(enum Operand { 0 = Column(name), 1 = Literal(value), 2 = Time(time) });
codec!(struct RelativeTime { today, shifts });
