/* The body of a program whose states double with each slot: so much work for the verifier.
 *
 * A slot points into a map or into the stack. With two numbers in its place a verifier could follow
 * both paths at once, by their range.
 */
struct {
	__uint(type, ARRAY);
	__type(key, u32);
	__type(value, u64);
	__uint(max_entries, 1);
} test_values SEC(".maps");

#define BRANCHES(skb, count)                                                        \
	u32 mark = (skb)->mark, zero = 0;                                            \
	u64 *volatile slot[count], own = 0, sum = 0;                                 \
	u64 *value = map_lookup(&test_values, &zero);                                \
                                                                                     \
	if (!value)                                                                  \
		return -1;                                                           \
	_Pragma("unroll") for (int i = 0; i < count; i++)                            \
	{                                                                            \
		if (mark >> i & 1) {                                                 \
			slot[i] = value;                                             \
			asm volatile("" ::: "memory"); /* a branch, no arithmetic */ \
		} else {                                                             \
			slot[i] = &own;                                              \
		}                                                                    \
	}                                                                            \
	_Pragma("unroll") for (int i = 0; i < count; i++) sum += *slot[i];           \
	return sum ? -1 : 2
