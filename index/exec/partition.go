package exec

// partitionAt puts the item at n where sorting would put it, with the smaller ones before it and the larger ones after
// it. It takes linear time if the items are distinct and in no particular order, like those of a map.
func partitionAt[T any](items []T, n int, compare func(a, b T) int) {
	for low, high := 0, len(items)-1; low < high; {
		pivot, i, j := items[n], low, high
		for i <= j {
			for compare(items[i], pivot) < 0 {
				i++
			}
			for compare(pivot, items[j]) < 0 {
				j--
			}
			if i <= j {
				items[i], items[j] = items[j], items[i]
				i, j = i+1, j-1
			}
		}
		if j < n {
			low = i
		}
		if n < i {
			high = j
		}
	}
}
