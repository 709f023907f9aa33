# The parts of .ci/run that nobody types. From the top: make --file=.ci/Makefile TARGET

include Makefile

VM_TESTS = $(PYTHON) -m pytest --capture=tee-sys -v -raR --reruns=2 --only-rerun=InfrastructureError

.PHONY: images test-stories test-incident test-rehearsals test-some-on-oldest test-beside-incident

# In the order in which CI needs them. The tests build their images themselves if this has not run.
images: set-up-machines
	$(RUN) -m tests.system.roots bookworm trixie
	$(RUN) -m tests.system.cluster.images
	TRIALBOOT_GUESTS=bookworm $(RUN) -m tests.vm.image

# The story is the longest part and needs one core. The cluster and the rehearsals get the other.
test-stories: set-up-machines
	deb=$$(packaging/build-deb build) && TRIALBOOT_DEB=$$deb TRIALBOOT_GUESTS=bookworm $(MAKE) --file=.ci/Makefile --jobs=2 --keep-going BUILT=$$deb test-incident test-beside-incident

# Without the priority, the containers of the cluster slow the guest down until it times out.
test-incident:
	tests/vm/with-priority $(VM_TESTS) -m "vm and not long" -k breaks_cni tests/vm/test_stories.py

test-rehearsals:
	$(VM_TESTS) -m "vm and not long" tests/vm/test_rehearsals.py

# The code that uses libraries, the stored records, and whole runs of the daemon and its workers.
ALSO_ON_OLDEST = tests/tour $(addprefix tests/unit/,host cluster released scenarios report/test_metrics.py test_config.py)

test-some-on-oldest:
	packaging/test-oldest $(ALSO_ON_OLDEST)

# One at a time and at a lower priority, because the story needs a core to itself.
test-beside-incident:
	nice -n 5 $(MAKE) --file=.ci/Makefile --jobs=1 --keep-going test-cluster test-rehearsals $(if $(WITH_OLDEST),test-some-on-oldest)
