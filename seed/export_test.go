package seed

// PlannedFiles returns the files that Apply will write.
var PlannedFiles = (*Plan).files
