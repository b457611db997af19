subdir('divvy')
subdir('slurm')
if exporter_found
  subdir('exporter')
endif
