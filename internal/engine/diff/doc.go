// Package diff lets a node build the pages of a checkpoint from its old rows, and fetch only the rows that differ.
//
//	provider (a Sender)                        requester (a Builder)
//	Outline: a fingerprint of each row   ──►   looks for these among its old rows
//	                                     ◄──   WantRows: which rows it lacks, and a hash of the others
//	Blocks: a patch with the lacking rows ─►   puts the page together
//
// Fingerprints are short, so a wrong row may match. Then the hash differs, and the provider sends the whole page instead
// of a patch. So a page from an honest provider is right, whatever the old rows are. The requester proves each page
// against the voters' root, and believes nothing else.
//
// The package is pure, and promises no compatibility. codec/FORMATS.md has the formats.
package diff
